package decision

import (
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/inheritance"
	"github.com/fairlead/fairlead/internal/permission"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// builtInProd returns the state of the name "prod", which a built-in account has.
func builtInProd(settings *linkv1.Account, reservation store.Reservation) Name {
	account := builtin.Account{Name: "prod", Provider: "kubernetes", Permissions: permission.FromAccount(settings)}
	return Name{Lookup: &Lookup{Settings: settings,
		BuiltIn: builtin.Conflict{Accounts: []builtin.Account{account}, Approval: builtin.NewApproval(reservation)}}}
}

func fromAgent(account *linkv1.Account) Declaration {
	return Declaration{Source: FromAgent, Name: account.GetName(), Account: account, Agent: "agent"}
}

func matched() store.Reservation {
	return store.Reservation{Reason: builtin.ReasonApproved,
		HandoverJSON: `{"match":{"identities":["fleet"],"defaultNamespace":"shop"}}`}
}

func TestDecide_LimitsPermissions(t *testing.T) {
	const ops = `{"permissions":{"READ":["dev","ops"],"WRITE":["ops"]}}`
	for _, c := range []struct{ name, builtIn, replacement, want string }{
		{"equal", ops, ops, ""},
		{"narrower, as a list", ops, `{"permissions":[{"read":[" OPS "]}]}`, ""},
		{"a reader becomes a writer", ops, `{"requiredGroupMembership":["dev"]}`, `WRITE to role "dev"`},
		{"empty lists", ops, `{"permissions":{"READ":[]}}`, "every user"},
		{"permissions override groups", ops, `{"permissions":{"READ":["x"]},"requiredGroupMembership":["ops"]}`, `"x"`},
		{"unrestricted original", `{"permissions":{}}`, `{}`, ""},
		{"unreadable original", `{"permissions":7}`, ops, "would grant"},
	} {
		name := builtInProd(nil, store.Reservation{})
		name.Lookup.BuiltIn.Accounts[0].Permissions = permission.Parse([]byte(c.builtIn))
		declaration := Declaration{Source: FromArmory, Name: "prod",
			Permissions: permission.Parse([]byte(c.replacement))}
		got := Decide(name, declaration, Identity{}).Reason
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestDecide_IgnoresLeftoverReservations(t *testing.T) {
	for reason, want := range map[string]Outcome{"": Rejected, builtin.ReasonFirst: Rejected,
		builtin.ReasonUpgrade: Rejected, builtin.ReasonMigrated: Rejected, builtin.ReasonApproved: Waiting,
		builtin.ReasonReturned: Waiting} {
		name := builtInProd(nil, store.Reservation{Reason: reason})
		if got := Decide(name, Declaration{Source: FromUser, Name: "prod"}, Identity{}); got.Outcome != want {
			t.Errorf("reservation %q: got %+v, want %s", reason, got, want)
		}
	}
}

func TestDecide_WaitsOnlyForTheHandover(t *testing.T) {
	settings := &linkv1.Account{Name: "prod", Namespaces: []string{"shop"}}
	operator := Identity{Subject: "fleet"}
	for description, c := range map[string]struct {
		change   func(*Name, *linkv1.Account, *Identity)
		want     Outcome
		blockers []string
	}{
		"a matching agent": {change: func(*Name, *linkv1.Account, *Identity) {}, want: Waiting},
		"another setting": {change: func(_ *Name, d *linkv1.Account, _ *Identity) { d.Namespaces = nil },
			want: Waiting, blockers: []string{"namespaces"}},
		"a team": {change: func(_ *Name, _ *linkv1.Account, i *Identity) { i.Team = []string{"*"} }, want: Rejected},
		"a wrong token": {change: func(_ *Name, _ *linkv1.Account, i *Identity) { i.DenialReason = "denied" },
			want: Rejected},
		"a group": {change: func(n *Name, _ *linkv1.Account, _ *Identity) { n.Lookup.Group = "prod" }, want: Rejected},
		"a limit": {change: func(n *Name, _ *linkv1.Account, _ *Identity) { n.Quota.Limits.MaxBytes = 1 },
			want: Rejected},
		"another provider": {want: Rejected, change: func(n *Name, _ *linkv1.Account, _ *Identity) {
			n.Lookup.BuiltIn.Accounts[0].Provider = "aws"
		}},
	} {
		name, declared, identity := builtInProd(settings, store.Reservation{}), proto.CloneOf(settings), operator
		c.change(&name, declared, &identity)
		got := Decide(name, fromAgent(declared), identity)
		if got.Outcome != c.want || !slices.Equal(got.Blockers, c.blockers) {
			t.Errorf("%s: got %+v, want %s with the blockers %q", description, got, c.want, c.blockers)
		}
	}
}

func TestDecide_KeepsInheritedSettingsWithoutTheBuiltInAccount(t *testing.T) {
	settings := &linkv1.Account{Name: "prod", Namespaces: []string{"shop"}, RequiredGroupMembership: []string{"ops"}}
	template := &linkv1.Account{Name: "prod", DefaultNamespace: "default", UnsetSettings: inheritance.Names()}
	fleet := Identity{Subject: "fleet"}
	moved := Decide(builtInProd(settings, matched()), fromAgent(template), fleet)
	if moved.Outcome != Accepted {
		t.Fatalf("got %+v", moved)
	}
	got := moved.Account.Declaration
	isUnrestricted := permission.FromAccount(got).Unrestricted
	if got.GetDefaultNamespace() != "shop" || len(got.GetNamespaces()) != 1 || isUnrestricted {
		t.Errorf("the account did not inherit its settings: {%v}", got)
	}

	// A restarted agent remembers nothing, and needs no lookup.
	if again := Decide(Name{Account: moved.Account}, fromAgent(template), fleet); again.Outcome != Accepted ||
		again.IsChanged {
		t.Errorf("after a restart of the agent: got %+v", again)
	}

	// An agent of 0.6.0 reads the same template, but would declare the account without limits.
	old := Decide(Name{Account: moved.Account}, fromAgent(&linkv1.Account{Name: "prod"}), fleet)
	if old.Rule != RuleInheritance {
		t.Errorf("after a downgrade of the agent: got %+v", old)
	}
	explicit := Decide(Name{Account: moved.Account, Lookup: &Lookup{}}, fromAgent(settings), fleet)
	if explicit.Outcome != Accepted {
		t.Errorf("an older agent that sets the limits: got %+v", explicit)
	}

	// After a database restore, the agent's memory is the only record.
	remembering := proto.CloneOf(template)
	remembering.Inherited = got.GetInherited()
	restored := Decide(Name{Lookup: &Lookup{}}, fromAgent(remembering), fleet)
	if restored.Outcome != Accepted || !proto.Equal(restored.Account.Declaration, got) {
		t.Errorf("after a restore: got %+v", restored)
	}
}

func TestDecide_ExplainsConflictWithoutCluster(t *testing.T) {
	name := Name{Policy: Policy{ReplaceAfter: time.Hour}, Account: &Account{DeclaringAgent: "owner",
		Declaration: &linkv1.Account{Name: "prod"}, Agent: AgentBinding{Key: "key"}}}
	got := Decide(name, fromAgent(&linkv1.Account{Name: "prod", Dynamic: 1}), Identity{Subject: "hub"})
	if got.Outcome != Rejected || !strings.Contains(got.Reason, "configuration of agent owner") {
		t.Errorf("got %+v", got)
	}
}

func TestDecide_KeepsSettingsOfWaitingAgentWithoutTheBuiltInAccount(t *testing.T) {
	settings := &linkv1.Account{Name: "prod", Namespaces: []string{"shop"}, RequiredGroupMembership: []string{"ops"}}
	template := &linkv1.Account{Name: "prod", UnsetSettings: inheritance.Names()}
	template.Inherited = &linkv1.Account{DefaultNamespace: "shop"} // The account was rolled back.
	waiting := Decide(builtInProd(settings, store.Reservation{}), fromAgent(template), Identity{})
	if waiting.Outcome != Waiting {
		t.Fatalf("got %+v", waiting)
	}

	template.Inherited = waiting.Inherited
	got := Decide(Name{Lookup: &Lookup{}}, fromAgent(template), Identity{}).Account.Declaration
	isUnrestricted := permission.FromAccount(got).Unrestricted
	if got.GetDefaultNamespace() != "shop" || len(got.GetNamespaces()) != 1 || isUnrestricted {
		t.Errorf("the account has lost its settings: {%v}", got)
	}
}
