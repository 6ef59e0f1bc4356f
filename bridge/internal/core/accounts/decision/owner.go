package decision

import (
	"fmt"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/namespaces"
)

// This file decides who owns an account, and limits what a team can do with it, directly or through an agent whose
// token it issued.

const (
	// teamPrefix starts the owner of an account that only a team's agents have declared.
	teamPrefix = "team "
	// managerPrefix starts the owner of an account that a manager's agent serves, unless a team owns the account.
	managerPrefix = "manager "
)

// Owner is the identity that an account counts toward.
type Owner struct {
	// Text is stored. It is the identity's subject with an optional prefix, or "" if it was not recorded.
	Text string
}

// Subject returns the text without the prefix of a manager.
func (o Owner) Subject() string { return strings.TrimPrefix(o.Text, managerPrefix) }

func (o Owner) hasManagerPrefix() bool { return strings.HasPrefix(o.Text, managerPrefix) }

func (o Owner) isTeam() bool { return strings.HasPrefix(o.Text, teamPrefix) }

func (o Owner) isManager() bool { return o.hasManagerPrefix() || o.isTeam() }

// changesManager reports whether a new owner must be stored, although the declaration is unchanged.
func changesManager(before, after Owner) bool {
	if before.Text == after.Text {
		return false
	}
	return before.isManager() || after.hasManagerPrefix()
}

func (i Identity) isTeam() bool { return len(i.Team) > 0 }

func (i Identity) isManager() bool { return len(i.Manager) > 0 }

// NextOwner returns the owner of an account after an identity has declared it. stored is nil for a new account.
func NextOwner(stored *Account, i Identity) Owner {
	owner := ownerWithoutManagerPrefix(stored, i)
	if i.isManager() && !owner.isManager() {
		owner.Text = managerPrefix + owner.Text
	}
	return owner
}

func (d *decider) nextOwner() Owner { return NextOwner(d.name.Account, d.identity) }

// ownerWithoutManagerPrefix keeps the first identity as the owner, except that a team loses the account to any identity
// that is not a team's, and a manager to any identity that is not a manager's.
func ownerWithoutManagerPrefix(stored *Account, i Identity) Owner {
	if i.isTeam() {
		if stored == nil {
			return Owner{Text: teamPrefix + i.Subject}
		}
		return stored.Owner
	}

	own := Owner{Text: i.Subject}
	if stored == nil || stored.Owner.Text == "" {
		return own
	}
	replacesManager := stored.Owner.hasManagerPrefix() && !i.isManager()
	if stored.Owner.isTeam() || replacesManager {
		return own
	}
	return stored.Owner
}

// TeamTakeoverReason returns the reason why a team must not remove or declare an account, or "". Either would lift a
// limit on namespaces that applies to the credentials of someone else's agent. stored may be nil.
func TeamTakeoverReason(stored *Account) string {
	if stored == nil || stored.Owner.isTeam() {
		return ""
	}
	if isDynamic(stored.Declaration) || !namespaces.IsLimited(stored.Declaration) {
		return ""
	}
	return fmt.Sprintf("account %q is limited to some namespaces by an agent whose token no team issued, "+
		"so a team cannot replace or remove it; ask an operator", stored.Declaration.GetName())
}

// checkTeam applies the limits of teams. They also apply to any agent that declares a team's dynamic account, because
// the team writes that declaration.
func checkTeam(d *decider) *Verdict {
	takeover := TeamTakeoverReason(d.name.Account)
	mayTakeOverForTeam := takeover != "" && d.declaresDynamic()
	if !d.identity.isTeam() && !mayTakeOverForTeam {
		return nil
	}
	if d.name.IsDynamicUnknown {
		return undecided(NeedsDynamicAccount)
	}

	dynamic := d.name.Dynamic
	if !d.identity.isTeam() && !dynamic.IsTeamOwned {
		return nil
	}
	if takeover != "" {
		return rejectFor(RuleTeam, takeover)
	}
	involvesDynamicAccount := dynamic.Exists || d.declaresDynamic() || isDynamic(d.stored())
	if involvesDynamicAccount && !dynamic.IsTeamOwned {
		return reject(RuleTeam, "a team issued this agent's token, but did not supply the kubeconfig of dynamic account %q",
			d.declaration.Name)
	}
	return nil
}
