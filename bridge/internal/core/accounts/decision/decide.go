package decision

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/internal/accountname"
	"github.com/fairlead/fairlead/internal/shell"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Decide returns the verdict on a declaration. It modifies none of its arguments.
func Decide(name Name, declaration Declaration, identity Identity) Verdict {
	d := &decider{name: name, declaration: declaration, identity: identity, accepted: Verdict{Outcome: Accepted}}
	for _, apply := range rulesFor(declaration.Source) {
		if verdict := apply(d); verdict != nil {
			return d.withOfferedSettings(*verdict)
		}
	}
	return d.accepted
}

// rule returns the verdict, or nil to continue with the next rule.
type rule func(*decider) *Verdict

// rulesFor returns the rules of an entrance, in order.
func rulesFor(source Source) []rule {
	switch source {
	case FromAgent:
		return []rule{
			checkName, checkIdentity, checkDuplicate, checkNotReturned, checkAssignment,
			requireAccount, checkAgentKey, checkBinding,
			checkInheritedLimits, completeAccount, checkTeam, checkForeignGroups,
			acceptUnchanged,
			checkLimits, requireLookup, checkGroupName, checkCachedName, checkBuiltIn, checkHandover, planStorage,
		}
	case FromUser, FromArmory:
		return []rule{checkName, checkNotStatic, requireLookup, checkGroupName, checkBuiltIn, requireComparison}
	case FromBuiltIn:
		return []rule{checkName, checkNotStatic, requireLookup, checkGroupName}
	case FromApproval:
		return []rule{checkName, requireLookup, checkReplaceable, checkBuiltIn}
	case FromJoin:
		return []rule{requireLookup, checkBuiltIn}
	case FromRegistry:
		return []rule{requireLookup, checkBuiltIn, planStorage}
	}
	return []rule{func(*decider) *Verdict { return reject(RuleName, "unknown source %d", source) }}
}

// decider holds the input of one decision.
type decider struct {
	name        Name
	declaration Declaration
	identity    Identity
	// accepted is the verdict if no rule returns another. Rules add what the caller must store.
	accepted Verdict
}

// stored returns the stored declaration, or nil for a new account.
func (d *decider) stored() *linkv1.Account {
	if d.name.Account == nil {
		return nil
	}
	return d.name.Account.Declaration
}

// declaresDynamic reports whether an agent declares a dynamic account.
func (d *decider) declaresDynamic() bool { return isDynamic(d.declaration.Account) }

func isDynamic(a *linkv1.Account) bool { return a.GetDynamic() != 0 }

// CheckName returns the reason why name is not a valid account name, or "" if it is valid.
func CheckName(name string) string {
	if err := accountname.Validate(name); err != nil {
		return "name: " + err.Error()
	}
	return ""
}

func checkName(d *decider) *Verdict { return rejectFor(RuleName, CheckName(d.declaration.Name)) }

func checkIdentity(d *decider) *Verdict { return rejectFor(RuleIdentity, d.identity.DenialReason) }

func checkDuplicate(d *decider) *Verdict {
	if d.declaration.Duplicate == "" {
		return nil
	}
	return reject(RuleDuplicate, "name: the agent declares both %q and %q; account names must differ by more than case and accents",
		d.declaration.Duplicate, d.declaration.Name)
}

func checkNotReturned(d *decider) *Verdict {
	if !d.name.IsReturned {
		return nil
	}
	verdict := reject(RuleReturned, `account %q was released to Clouddriver's built-in Kubernetes provider; run "fairlead account resume %s" to return it to its agent`,
		d.declaration.Name, shell.Quote(d.declaration.Name))
	if !d.declaresDynamic() {
		verdict.Outcome = Waiting // The user has asked for this, and can hand the account over again.
	}
	return verdict
}

func checkAssignment(d *decider) *Verdict { return rejectFor(RuleAssignment, d.name.UnservableReason) }

func requireAccount(d *decider) *Verdict {
	if d.name.IsAccountUnknown {
		return undecided(NeedsAccount)
	}
	return nil
}

func requireLookup(d *decider) *Verdict {
	if d.name.Lookup == nil {
		return undecided(NeedsLookup)
	}
	return nil
}

// completeAccount builds the account that the following rules check, and that an accepted verdict stores.
func completeAccount(d *decider) *Verdict {
	inherited, verdict := d.inheritedSettings()
	if verdict != nil {
		return verdict
	}

	bound := d.stored()
	if d.accepted.IsReplacement {
		bound = nil
	}
	declared := Complete(d.declaration.Account, inherited, d.name.Policy)
	declared = withClusterBinding(bound, declared)
	declared.ClusterMark, declared.CopyMarks = marksToBind(d.stored(), declared)
	declared.Zone = d.declaration.Zone // Groups can then select the account by zone while its agent is disconnected.
	declared.Inherited = inherited     // An agent that sets everything must not erase this for the next one.

	d.accepted.Account = &Account{Declaration: declared, DeclaringAgent: d.declaration.Agent, Owner: d.nextOwner(),
		Agent: d.nextAgentBinding()}
	return nil
}

// acceptUnchanged accepts the stored account without the rules that need the database.
func acceptUnchanged(d *decider) *Verdict {
	before, after := d.name.Account, d.accepted.Account
	if before == nil || d.name.IsRemoving {
		return nil
	}
	if before.DeclaringAgent != after.DeclaringAgent || before.Agent != after.Agent {
		return nil
	}
	if !proto.Equal(before.Declaration, after.Declaration) || changesManager(before.Owner, after.Owner) {
		return nil
	}
	return &d.accepted
}

// checkNotStatic keeps a new dynamic account from the name of an account in an agent's configuration.
func checkNotStatic(d *decider) *Verdict {
	if !d.isNew() || d.name.Account == nil || isDynamic(d.stored()) {
		return nil
	}
	return reject(RuleStaticAccount, "account %q: the account is already defined in an agent configuration (agent %s); remove it from that configuration first, or choose another name",
		d.declaration.Name, d.name.Account.DeclaringAgent)
}

// isNew reports whether the declaration creates an account or a definition.
func (d *decider) isNew() bool {
	if d.declaration.Source == FromAgent {
		return d.name.Account == nil
	}
	return d.declaration.Replaces == nil
}

// checkGroupName rejects a new account that would hide a group, and receive its deployments.
func checkGroupName(d *decider) *Verdict {
	if !d.isNew() || d.name.Lookup.Group == "" {
		return nil
	}
	return reject(RuleGroupName, "name: %q is already used by group %q; choose another name", d.declaration.Name,
		d.name.Lookup.Group)
}

func checkCachedName(d *decider) *Verdict {
	if !d.isNew() || d.name.Lookup.CachedName == "" {
		return nil
	}
	return rejectFor(RuleCachedName, CaseConflictReason(d.declaration.Name, d.name.Lookup.CachedName))
}

// HiddenName stands for the name of an account that a team may not see.
const HiddenName = "*"

// CaseConflictReason returns the reason to reject a name that differs from another only by case.
func CaseConflictReason(name, other string) string {
	account := fmt.Sprintf("account %q", other)
	if other == HiddenName {
		account = "another account"
	}
	return fmt.Sprintf("name: %q differs from %s only by case or accents, which Clouddriver's tables ignore; choose another name", name, account)
}
