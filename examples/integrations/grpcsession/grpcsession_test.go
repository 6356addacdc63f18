package grpcsession

import (
	"context"
	"net"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	"github.com/redispatterns/redispatterns/memredis"
	"github.com/redispatterns/redispatterns/session"
)

// whoAmI borrows the health service, and replies with the ID of the user as the status.
type whoAmI struct {
	grpc_health_v1.UnimplementedHealthServer
}

func reply(ctx context.Context) *grpc_health_v1.HealthCheckResponse {
	return &grpc_health_v1.HealthCheckResponse{Status: grpc_health_v1.HealthCheckResponse_ServingStatus(Current(ctx).Data.ID)}
}

func (whoAmI) Check(ctx context.Context, r *grpc_health_v1.HealthCheckRequest) (*grpc_health_v1.HealthCheckResponse, error) {
	if r.Service == "log out and hang up" {
		gone, hangUp := context.WithCancel(ctx)
		hangUp()
		return reply(ctx), Logout(gone)
	}
	return reply(ctx), nil
}

func (whoAmI) Watch(_ *grpc_health_v1.HealthCheckRequest, stream grpc_health_v1.Health_WatchServer) error {
	return stream.Send(reply(stream.Context()))
}

func (whoAmI) List(context.Context, *grpc_health_v1.HealthListRequest) (*grpc_health_v1.HealthListResponse, error) {
	return &grpc_health_v1.HealthListResponse{}, nil
}

func serve(t *testing.T, store *session.Store[User], loginMethod string) grpc_health_v1.HealthClient {
	t.Helper()
	listener := bufconn.Listen(1 << 16)
	server := grpc.NewServer(grpc.UnaryInterceptor(Unary(store, loginMethod)), grpc.StreamInterceptor(Stream(store)))
	grpc_health_v1.RegisterHealthServer(server, whoAmI{})
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(server.Stop)
	conn, err := grpc.NewClient("passthrough:///test", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return listener.DialContext(ctx) }))
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return grpc_health_v1.NewHealthClient(conn)
}

func TestBearerSessions(t *testing.T) {
	rdb, ctx := memredis.New(), t.Context()
	defer rdb.Close()
	store, err := session.New[User](rdb, &session.Options{UserField: "user_id"})
	require.NoError(t, err)
	client := serve(t, store, grpc_health_v1.Health_List_FullMethodName)
	with := func(authorization string) context.Context {
		return metadata.AppendToOutgoingContext(ctx, "authorization", authorization)
	}
	expect := func(want codes.Code, ctx context.Context) {
		t.Helper()
		unary, err := client.Check(ctx, &grpc_health_v1.HealthCheckRequest{})
		require.Equal(t, want, status.Code(err))
		stream, err := client.Watch(ctx, &grpc_health_v1.HealthCheckRequest{})
		require.NoError(t, err)
		streamed, err := stream.Recv()
		require.Equal(t, want, status.Code(err))
		if want == codes.OK {
			require.EqualValues(t, 42, unary.Status)
			require.EqualValues(t, 42, streamed.Status)
		}
	}

	token, err := Login(ctx, store, User{ID: 42})
	require.NoError(t, err)
	guest, err := store.Start(ctx, User{})
	require.NoError(t, err)
	expect(codes.OK, with("bearer "+token))
	for _, stranger := range []context.Context{ctx, with("Bearer forged"), with("Basic " + token), with("Bearer " + guest.Token())} {
		expect(codes.Unauthenticated, stranger)
	}
	_, err = client.List(ctx, &grpc_health_v1.HealthListRequest{})
	require.NoError(t, err, "a public method")

	rdb.SetDown(true)
	expect(codes.Unavailable, with("Bearer "+token))
	_, err = Login(ctx, store, User{ID: 42})
	require.Equal(t, codes.Unavailable, status.Code(err))
	rdb.SetDown(false)
	expect(codes.OK, with("Bearer "+token))

	_, err = client.Check(with("Bearer "+token), &grpc_health_v1.HealthCheckRequest{Service: "log out and hang up"})
	require.NoError(t, err)
	expect(codes.Unauthenticated, with("Bearer "+token))
}
