package clientip

import (
	"context"
	"log/slog"
	"net/netip"
	"sync/atomic"
)

// hasWarned belongs to the process, because a program may make a key function for each request.
var hasWarned atomic.Bool

var sharedAddressSpace = netip.MustParsePrefix("100.64.0.0/10") // RFC 6598

// warnOfUntrustedProxy logs once that a peer which is not trusted has sent hops in the header. A peer
// with a public address is ignored, since any client can send the header. So is one that the header
// names, since other middleware has then copied its address from there. The record omits hops, which
// identify clients and can hold any text.
func warnOfUntrustedProxy(ctx context.Context, peer netip.Addr, header, hops string, cutHop cutFunc) {
	if hasWarned.Load() || !isInternal(peer) || isAmongHops(peer, hops, cutHop) || hasWarned.Swap(true) {
		return
	}
	slog.WarnContext(ctx, "ratelimit: ignoring the header of an untrusted peer, so all clients behind it share one limit; "+
		"if the peer is your proxy and writes this header, pass its network to ClientIP or HeaderIP", "peer", peer, "header", header)
}

func isInternal(addr netip.Addr) bool {
	return addr.IsPrivate() || addr.IsLoopback() || addr.IsLinkLocalUnicast() || sharedAddressSpace.Contains(addr)
}

// isAmongHops compares parsed addresses, because one address has many spellings, and the text of one can
// be part of another's.
func isAmongHops(addr netip.Addr, hops string, cutHop cutFunc) bool {
	for hops != "" {
		var text string
		hops, text = cutHop(hops)
		if hop, ok := parseAddr(text); ok && hop == addr {
			return true
		}
	}
	return false
}
