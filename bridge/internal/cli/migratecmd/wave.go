package migratecmd

import (
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// The statuses of an account in a wave, as shown in tables.
const (
	statusUsable     = "usable"
	statusPrepared   = "prepared"
	statusStored     = "stored"
	statusFailed     = "failed"
	statusPending    = "pending"
	statusRolledBack = "rolled back"
)

// accountStatus returns the status of an account in a wave, and the reason for it.
func accountStatus(a *adminv1.WaveAccount) (result, reason string) {
	switch {
	case a.GetTakenBack():
		return statusRolledBack, a.GetNote()
	case a.GetNote() != "":
		return statusFailed, a.GetNote()
	case a.GetUnconfirmed() != "":
		return statusPending, a.GetUnconfirmed()
	case a.GetState() == "ACTIVE" && a.GetPrepared():
		return statusPrepared, a.GetReason()
	case a.GetState() == "ACTIVE":
		return statusUsable, a.GetReason()
	case a.GetIntent() == "store" && a.GetState() == "INACTIVE":
		return statusStored, "the account was INACTIVE before the migration and stays INACTIVE"
	case a.GetState() == "":
		return statusFailed, "the account was removed, or the wave stopped before reaching it; run the same command again to retry"
	case a.GetState() == "FAILED" || a.GetState() == "ORPHANED" || a.GetState() == "INACTIVE" ||
		a.GetState() == "DELETE_FAILED":
		return statusFailed, a.GetReason()
	}
	return statusPending, a.GetReason()
}

// statusCounts is the number of accounts in a wave for each status.
type statusCounts struct{ usable, stored, failed, pending, rolledBack int }

func countStatuses(accounts []*adminv1.WaveAccount) (n statusCounts) {
	for _, a := range accounts {
		switch result, _ := accountStatus(a); result {
		case statusUsable, statusPrepared:
			n.usable++
		case statusStored:
			n.stored++
		case statusFailed:
			n.failed++
		case statusRolledBack:
			n.rolledBack++
		default:
			n.pending++
		}
	}
	return n
}
