package clusterid

import (
	"fmt"
	"slices"
)

// This file handles copies of a cluster, such as a restored etcd backup. A copy has the UID and usually the CA of its
// original, so only link.v1.Account.cluster_mark distinguishes the two.

// maxCopyMarks limits the copies of one cluster that an agent and a bridge remember.
const maxCopyMarks = 16

// CopyID returns the identifier with which an operator approves the copy that has a mark.
func CopyID(mark string) string { return "copy:" + mark }

// AddCopyMarks returns known with the valid marks that it lacks, and without the oldest if there are too many. It does
// not modify known.
func AddCopyMarks(known []string, marks ...string) []string {
	all := slices.Clone(known)
	for _, mark := range marks[max(0, len(marks)-maxCopyMarks):] {
		if IsValid(CopyID(mark)) && !slices.Contains(all, mark) {
			all = append(all, mark)
		}
	}
	return all[max(0, len(all)-maxCopyMarks):]
}

// DescribeCopy returns why an account cannot use the copy that has a mark, and how to proceed.
func DescribeCopy(account, mark string) string {
	return fmt.Sprintf("account %q already belongs to a different cluster: this agent runs in a copy of that cluster, "+
		`such as a restored backup. Stop the agent in the copy. To move the account to the copy, run "%s"`,
		account, ApprovalCommand(account, []string{CopyID(mark)}))
}
