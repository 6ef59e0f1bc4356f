package handover

import (
	"fmt"

	"github.com/fairlead/fairlead/internal/clusterid"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// clusterRelation is what is known about the clusters of two owners.
type clusterRelation int

const (
	unknownCluster clusterRelation = iota
	sameCluster
	otherCluster
)

// relateByUID compares the UIDs of two clusters. An account that is limited to namespaces cannot read that UID.
func relateByUID(a, b []string) clusterRelation {
	if clusterid.UID(a) == "" || clusterid.UID(b) == "" {
		return unknownCluster
	}
	return relateByIDs(a, b)
}

// relateByIDs compares two clusters as the registry does. Without UIDs this is the weakest evidence, because clusters
// can share a CA, and a proxy has its own.
func relateByIDs(a, b []string) clusterRelation {
	if len(a) == 0 || len(b) == 0 {
		return unknownCluster
	}
	hasOnlyUID := len(a) == 1 && clusterid.UID(a) != ""
	if hasOnlyUID && clusterid.UID(b) == "" {
		return unknownCluster
	}
	if clusterid.IsSame(a, b) {
		return sameCluster
	}
	return otherCluster
}

// relateByResources compares the deployed resources with those that the agent found. One common UID proves that the
// cluster is the same, although other resources were deleted or recreated in the meantime.
func relateByResources(deployed []*linkv1.DeployedResource, results []*linkv1.DryRunResult) clusterRelation {
	relation := unknownCluster
	for i, result := range results {
		isComparable := result.GetUid() != "" && deployed[i].GetUid() != ""
		if isComparable && result.GetUid() == deployed[i].GetUid() {
			return sameCluster
		}
		if isComparable || result.GetState() == linkv1.DryRunResult_STATE_NOT_FOUND {
			relation = otherCluster
		}
	}
	return relation
}

func (c *Comparison) addOtherCluster(owner Owner, account, declared *linkv1.Account, isDynamic bool) {
	fix := "delete the agent, and install it with the kubectl context of the account's cluster"
	if isDynamic {
		fix = "use a kubeconfig for the account's cluster"
	}
	c.add(SubjectCluster, fmt.Sprintf("the agent uses another cluster (%s) than %s (%s)",
		clusterid.Format(declared.GetCluster()), owner, clusterid.Format(account.GetCluster())), fix)
}
