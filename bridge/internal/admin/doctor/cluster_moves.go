package doctor

import (
	"context"
	"fmt"

	"github.com/fairlead/fairlead/bridge/internal/base/problem"
	"github.com/fairlead/fairlead/internal/clusterid"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// checkClusterMoves reports the stored moves to another cluster that nobody has confirmed, and the unused approvals.
func checkClusterMoves(_ context.Context, env *checkInput) (findings []Finding) {
	var moved, approved []string
	for _, d := range env.Accounts.Declarations {
		if d.GetApprovedCluster() != "" {
			approved = append(approved, d.GetName())
		}
		if len(d.GetMovedFrom()) == 0 || len(d.GetCluster()) == 0 {
			continue
		}
		if len(findings) >= maxCausesPerCode {
			moved = append(moved, d.GetName())
			continue
		}
		findings = append(findings, Finding{Level: Warning, Code: reasoncode.ClusterMoved,
			Accounts: problem.NewAccountList(d.GetName()),
			Text: fmt.Sprintf("account %s moved to another cluster without approval, from %s to %s", d.GetName(),
				clusterid.Format(d.GetMovedFrom()), clusterid.Format(d.GetCluster())),
			Fix: fmt.Sprintf(`restore the account's credentials, or confirm the move with "%s"`,
				clusterid.ApprovalCommand(d.GetName(), d.GetCluster()))})
	}

	if len(moved) > 0 {
		findings = append(findings, warningFinding(reasoncode.ClusterMoved,
			"other accounts that moved without approval: "+summarizeNames(moved),
			"resolve the listed moves to see the next ones")...)
	}
	if len(approved) > 0 {
		findings = append(findings, Finding{Level: OK,
			Text: "accounts that are allowed to move to another cluster: " + summarizeNames(approved)})
	}
	return findings
}
