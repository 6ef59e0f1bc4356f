package fleet

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/fairlead/fairlead/agent/internal/cluster"
	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/internal/clusterid"
	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// checkAssignedCluster returns an error if an assignment would move a dynamic account to another cluster without
// approval. The account's previous revision then stays in use.
func checkAssignedCluster(ctx context.Context, a *linkv1.Assign, account config.Account, opts cluster.Options) error {
	if len(a.GetBoundCluster()) == 0 {
		return nil
	}
	actual, err := cluster.ProbeIdentity(ctx, account, opts)
	if err != nil {
		return fmt.Errorf("cannot identify the cluster: %w", err)
	}
	if clusterid.IsSame(a.GetBoundCluster(), actual) || slices.Contains(actual, a.GetApprovedCluster()) {
		return nil
	}
	conflict := clusterid.DescribeConflict(account.Name, a.GetBoundCluster(), actual)
	return reasoncode.ClusterMismatch.Wrap(errors.New(conflict))
}

// formerCluster returns the identifiers to declare as the former cluster when the account leaves m.cluster. If that
// cluster was never identified, the name may still be bound to the one before it, so the result matches both.
func (m *managedAccount) formerCluster() []string {
	identity, isVerified := m.cluster.DeclaredIdentity()
	if isVerified || clusterid.UID(identity) != "" {
		return identity
	}
	both := slices.Concat(m.previousClusterID, identity)
	slices.Sort(both)
	return slices.Compact(both)
}

// isRemote reports whether an account's cluster is apart from the store of the agent's key. A Secret is in the cluster
// of the agent's service account. The location of a file is unknown, so a copy of the file counts as a copy of the
// clusters in the agent's configuration.
func isRemote(account config.Account, settings sharedSettings) bool {
	if isDynamic := account.Revision != 0; isDynamic {
		return true
	}
	return settings.keySecret != "" && !account.ServiceAccount
}
