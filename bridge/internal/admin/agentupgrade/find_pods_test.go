package agentupgrade

import (
	"context"
	"errors"
	"io"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// namespacedCluster is a fake cluster that permits lists only in the agent's own namespace.
type namespacedCluster struct{ *fakeCluster }

func (f namespacedCluster) Run(ctx context.Context, account string, op *linkv1.Operation, opts call.Options,
	out io.Writer) (*linkv1.Outcome, error) {
	if op.GetList().GetNamespace() != f.deployment.Namespace {
		return nil, errors.New("forbidden")
	}
	return f.fakeCluster.Run(ctx, account, op, opts, out)
}

func TestFindPods_SearchesDeclaredNamespaces(t *testing.T) {
	f, upgrader := newFakeCluster()
	upgrader.Runner = namespacedCluster{f}
	account := &linkv1.Account{Name: "prod", DefaultNamespace: "shop", Namespaces: []string{"shop", "fairlead"}}
	upgrader.Accounts = func() ([]*linkv1.Account, bool) { return []*linkv1.Account{account}, true }
	c := &client{upgrader: upgrader, account: "prod", isPolling: true}

	if pods, err := c.findPods(t.Context(), oldPod); len(pods) != 1 {
		t.Errorf("found %d pods (error %v), want the agent's pod", len(pods), err)
	}
}
