package session

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestSession_AppliesCachePolicyOfAcceptedAccount(t *testing.T) {
	b := newFakeBridge(t)
	policies := make(chan *linkv1.CachePolicy, 10)
	startAgent(t, b.address, func(_ *Config, s *fakeBackend) { s.policies = policies })
	p := b.nextSession()
	p.sendWelcome(1 << 20)
	select {
	case policy := <-policies:
		t.Fatalf("got policy %v before any verdict", policy)
	default:
	}
	verdict := func(v *linkv1.AccountVerdict) {
		p.send(&linkv1.SessionDown{Frame: &linkv1.SessionDown_Verdict{Verdict: v}})
	}
	verdict(&linkv1.AccountVerdict{Account: "a", Reason: "refused for the test", Cache: &linkv1.CachePolicy{All: true}})
	verdict(&linkv1.AccountVerdict{Account: "somebody's", Accepted: true, Cache: &linkv1.CachePolicy{All: true}})
	want := &linkv1.CachePolicy{Kinds: []string{"configMap"}, OmitKinds: []string{"pod"}, OnlySpinnakerManaged: true}
	verdict(&linkv1.AccountVerdict{Account: "a", Accepted: true, Cache: want})
	if got := must.Receive(t, waitTimeout, "the policy", policies); !proto.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
	verdict(&linkv1.AccountVerdict{Account: "a", Accepted: true})
	if got := must.Receive(t, waitTimeout, "the policy of a bridge that has none", policies); got == nil ||
		!proto.Equal(got, &linkv1.CachePolicy{}) {
		t.Error(got)
	}
}
