package clusterid

import (
	"cmp"
	"fmt"
	"regexp"

	"github.com/fairlead/fairlead/internal/shell"
)

var identifierPattern = regexp.MustCompile(`^((uid|copy):[\w.-]{1,64}|ca:[0-9a-f]{64}|host:https?://[!-~]{1,500})$`)

// IsValid reports whether id has the format of one identifier.
func IsValid(id string) bool { return identifierPattern.MatchString(id) }

// ApprovalCommand returns the command that allows an account to use a cluster. It has a placeholder if the cluster is
// unknown.
func ApprovalCommand(account string, cluster []string) string {
	id := "ID"
	if len(cluster) > 0 {
		id = cmp.Or(UID(cluster), cluster[0])
	}
	return fmt.Sprintf("fairlead account allow-replacement %s --cluster %s", shell.Quote(account), shell.Quote(id))
}

// DescribeConflict returns why an account cannot use another cluster than the bound one, and how to proceed.
func DescribeConflict(account string, bound, other []string) string {
	return fmt.Sprintf("account %q already belongs to a different cluster (existing cluster %s, this cluster %s). "+
		`Correct the credentials or choose another name. To move the account, run "%s"`,
		account, Format(bound), Format(other), ApprovalCommand(account, other))
}
