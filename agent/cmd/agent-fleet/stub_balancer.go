package main

import (
	"math/rand/v2"
	"sync/atomic"

	"google.golang.org/grpc/resolver"
)

const (
	loadBalancerScheme  = "bridges"
	loadBalancerAddress = loadBalancerScheme + ":///any"
)

// loadBalancer is a gRPC resolver that sends each connection to a random bridge, or to the next if that bridge does not
// listen. Unlike a proxy, it needs no file descriptors and copies no data.
type loadBalancer struct{ addresses atomic.Pointer[[]string] }

func registerLoadBalancer() *loadBalancer {
	b := &loadBalancer{}
	b.addresses.Store(&[]string{})
	resolver.Register(b)
	return b
}

// Scheme implements resolver.Builder.
func (*loadBalancer) Scheme() string { return loadBalancerScheme }

// Build implements resolver.Builder. An agent builds a resolver for each connection.
func (b *loadBalancer) Build(_ resolver.Target, conn resolver.ClientConn,
	_ resolver.BuildOptions) (resolver.Resolver, error) {
	addresses := *b.addresses.Load()
	var state resolver.State
	for _, i := range rand.Perm(len(addresses)) {
		state.Addresses = append(state.Addresses, resolver.Address{Addr: addresses[i]})
	}
	return b, conn.UpdateState(state)
}

// ResolveNow implements resolver.Resolver.
func (*loadBalancer) ResolveNow(resolver.ResolveNowOptions) {}

// Close implements resolver.Resolver.
func (*loadBalancer) Close() {}
