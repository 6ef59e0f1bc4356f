package migratecmd

import (
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// How an account of a wave stands, in words for tables.
const (
	standsUsable   = "usable"
	standsPrepared = "prepared"
	standsStored   = "stored"
	standsFailed   = "failed"
	standsWaiting  = "pending"
	standsBack     = "rolled back"
)

// stands tells how an account of a wave is, and why.
func stands(a *adminv1.WaveAccount) (result, reason string) {
	switch {
	case a.GetTakenBack():
		return standsBack, a.GetNote()
	case a.GetNote() != "":
		return standsFailed, a.GetNote()
	case a.GetState() == "ACTIVE" && a.GetPrepared():
		return standsPrepared, a.GetReason()
	case a.GetState() == "ACTIVE":
		return standsUsable, a.GetReason()
	case a.GetIntent() == "store" && a.GetState() == "INACTIVE":
		return standsStored, "the account was INACTIVE before the migration and stays INACTIVE"
	case a.GetState() == "":
		return standsFailed, "the account was removed, or the wave stopped before reaching it; run the same command again to retry"
	case a.GetState() == "FAILED" || a.GetState() == "ORPHANED" || a.GetState() == "INACTIVE" ||
		a.GetState() == "DELETE_FAILED":
		return standsFailed, a.GetReason()
	}
	return standsWaiting, a.GetReason()
}

// tally counts accounts of a wave.
type tally struct{ usable, stored, failed, waiting, back int }

func counted(accounts []*adminv1.WaveAccount) (n tally) {
	for _, a := range accounts {
		switch result, _ := stands(a); result {
		case standsUsable, standsPrepared:
			n.usable++
		case standsStored:
			n.stored++
		case standsFailed:
			n.failed++
		case standsBack:
			n.back++
		default:
			n.waiting++
		}
	}
	return n
}
