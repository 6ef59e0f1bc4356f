package main

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/resolver"

	"github.com/fairlead/fairlead/internal/wake"
)

const (
	loadBalancerScheme = "bridges"
	// maxConnectingAgents limits the agents between a dial and a Welcome. Real agents have their own CPUs. Without a
	// limit, thousands of stubs delay each other until all of their attempts time out.
	maxConnectingAgents = 256
	welcomePollInterval = 200 * time.Millisecond
)

func loadBalancerAddress(account string) string { return loadBalancerScheme + ":///" + account }

// loadBalancer is a gRPC resolver that sends each connection to a random bridge, or to the next if that bridge does not
// listen. Unlike a proxy, it needs no file descriptors and copies no data.
type loadBalancer struct {
	addresses   atomic.Pointer[[]string]
	connecting  chan struct{}
	isConnected func(account string) bool
}

func registerLoadBalancer(isConnected func(account string) bool) *loadBalancer {
	b := &loadBalancer{connecting: make(chan struct{}, maxConnectingAgents), isConnected: isConnected}
	b.addresses.Store(&[]string{})
	resolver.Register(b)
	return b
}

// Scheme implements resolver.Builder.
func (*loadBalancer) Scheme() string { return loadBalancerScheme }

// Build implements resolver.Builder. An agent builds a resolver for each connection, before its timeouts start.
func (b *loadBalancer) Build(target resolver.Target, conn resolver.ClientConn,
	_ resolver.BuildOptions) (resolver.Resolver, error) {
	b.connecting <- struct{}{}
	ctx, cancel := context.WithCancel(context.Background())
	go b.releaseAfterWelcome(ctx, target.Endpoint())

	addresses := *b.addresses.Load()
	var state resolver.State
	for _, i := range rand.Perm(len(addresses)) {
		state.Addresses = append(state.Addresses, resolver.Address{Addr: addresses[i]})
	}
	if err := conn.UpdateState(state); err != nil {
		cancel()
		return nil, err
	}
	return connectionResolver{cancel}, nil
}

// releaseAfterWelcome lets the next agent connect once an account's agent is connected or ctx has ended.
func (b *loadBalancer) releaseAfterWelcome(ctx context.Context, account string) {
	for range wake.Every(ctx, welcomePollInterval) {
		if b.isConnected(account) {
			break
		}
	}
	<-b.connecting
}

// connectionResolver is the resolver of one connection.
type connectionResolver struct{ cancel context.CancelFunc }

// ResolveNow implements resolver.Resolver.
func (connectionResolver) ResolveNow(resolver.ResolveNowOptions) {}

// Close implements resolver.Resolver.
func (r connectionResolver) Close() { r.cancel() }
