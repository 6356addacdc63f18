package grpclimit_test

import (
	"context"
	"log/slog"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/redispatterns/redispatterns/ratelimit"
)

// Limit limits the calls of each user to each method. userOf is your authentication.
func Limit(limiter *ratelimit.Limiter) grpc.UnaryServerInterceptor {
	return func(ctx context.Context, req any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
		result, err := limiter.Allow(ctx, userOf(ctx)+" "+info.FullMethod)
		switch {
		case err != nil:
			slog.ErrorContext(ctx, "no rate-limit decision", "err", err)
			return nil, status.Error(codes.Unavailable, "rate limiter unavailable")
		case result.Allowed:
			return handler(ctx, req)
		case result.Source == ratelimit.FromFailurePolicy:
			return nil, status.Error(codes.Unavailable, "rate limiter unavailable")
		}
		denied := status.New(codes.ResourceExhausted, "rate limit exceeded")
		detailed, err := denied.WithDetails(&errdetails.RetryInfo{RetryDelay: durationpb.New(result.RetryAfter)})
		if err != nil || result.RetryAfter == ratelimit.Never {
			return nil, denied.Err()
		}
		return nil, detailed.Err()
	}
}

// userOf stands for your authentication.
func userOf(ctx context.Context) string {
	if users := metadata.ValueFromIncomingContext(ctx, "user"); len(users) == 1 {
		return users[0]
	}
	return "anonymous"
}
