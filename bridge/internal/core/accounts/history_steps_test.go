package accounts_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/decision"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/permission"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file generates histories. Most steps use one name, so that the rules meet.

const (
	mainName       = "shop"
	stepsInHistory = 24
)

// history is one random sequence of changes and declarations.
type history struct {
	*world

	random *rand.Rand
	// agents holds the latest declaration of each agent.
	agents []*agentState
	// builtIn is the account that Clouddriver has reported, or nil. builtInSettings has its settings.
	builtIn         *builtin.Account
	builtInSettings *linkv1.Account
	// log has a line for each step.
	log []string
}

type agentState struct {
	agent    *linkv1.Agent
	scope    sharedTokenAgent
	declared *linkv1.Account
	// verdict is nil before the first declaration, and after the account was removed.
	verdict *accounts.Verdict
}

func pick[T any](h *history, choices ...T) T { return choices[h.random.IntN(len(choices))] }

// rarely returns usual nine times in ten, and otherwise one of the others.
func rarely[T any](h *history, usual T, others ...T) T {
	if h.random.IntN(10) > 0 {
		return usual
	}
	return pick(h, others...)
}

func (h *history) record(format string, args ...any) {
	h.log = append(h.log, fmt.Sprintf(format, args...))
}

func newHistory(w *world, seed uint64) *history {
	h := &history{world: w, random: rand.New(rand.NewPCG(seed, 0))}
	limits := rarely(h, decision.Limits{}, decision.Limits{MaxAccounts: 1}, decision.Limits{MaxAccountsPerIdentity: 1},
		decision.Limits{MaxBytes: 40}, decision.Limits{MaxBytesPerIdentity: 40})
	w.reset(limits)
	h.record("limits %v", limits)

	widerTeamAgent := sharedTokenAgent{prefixScope: prefixScope{"s"}, team: teamAgent.team}
	otherOperator := sharedTokenAgent{prefixScope: prefixScope{"", "other"}}
	for i := range 3 {
		scope := pick(h, operatorAgent, operatorAgent, operatorAgent, otherOperator, managerAgent, teamAgent,
			widerTeamAgent)
		scope.key = identity.AgentKey{ID: rarely(h, pick(h, "key-1", "key-2"), ""),
			VerifiedAt: time.Now().Add(-24 * time.Hour)}
		agent := &linkv1.Agent{Name: fmt.Sprint("agent-", i), Instance: fmt.Sprint(i), Zone: rarely(h, "", "eu")}
		h.agents = append(h.agents, &agentState{agent: agent, scope: scope})
		h.record("%s: %s, key %q, zone %q", agent.GetName(), scope.Subject(), scope.key.ID, agent.GetZone())
	}
	if pick(h, true, false) {
		h.reportBuiltIn()
	}
	return h
}

// nextStep returns nil for a declaration.
func (h *history) nextStep() func() {
	if h.random.IntN(100) < 45 {
		return nil
	}
	return pick(h, h.reportBuiltIn, h.allowReplacement, h.allowReplacement, h.compare, h.compare, h.compare,
		h.defineAccount, h.defineAccount, h.deleteDefinition, h.removeAccount, h.returnAccount, h.resumeAccount,
		h.resumeAccount, h.approveMove, h.changeGroups, h.changePolicy, h.toggleSession, h.serveByArmory)
}

func (h *history) pickName() string { return rarely(h, mainName, "Shop", "shop-2", "db", "not a name") }

func (h *history) pickRoles() []string { return pick(h, nil, []string{"ops"}, []string{"dev", "ops"}) }

// nextDeclaration changes the declaration of a random agent, or repeats it as after a reconnect.
func (h *history) nextDeclaration() *agentState {
	a := pick(h, h.agents...)
	if a.declared != nil && pick(h, true, false) {
		return a
	}

	d := &linkv1.Account{RequiredGroupMembership: h.pickRoles(), Namespaces: pick(h, nil, nil, []string{"shop"})}
	if h.builtInSettings != nil && pick(h, true, true, false) {
		d = proto.CloneOf(h.builtInSettings)
	}
	d.Name = h.pickName()
	d.Cluster = pick(h, clusterNamed("a"), clusterNamed("a"), clusterNamed("a"), clusterNamed("b"), nil)
	d.FormerCluster = rarely(h, nil, clusterNamed("a"), clusterNamed("b"))
	d.ClusterUnverified = rarely(h, false, true)
	d.Labels = pick(h, nil, nil, groupLabel("own"), groupLabel("foreign"))
	if _, isDefined := h.dynamic.Get(d.GetName()); isDefined {
		d.Dynamic = pick[uint64](h, 0, 1)
	} else {
		d.Dynamic = rarely[uint64](h, 0, 1)
	}
	a.declared = d
	return a
}

func (h *history) reportBuiltIn() {
	report := builtin.Report{Host: "clouddriver"}
	h.builtIn = nil
	h.builtInSettings = nil
	if rarely(h, true, false) {
		settings := &linkv1.Account{Name: mainName, RequiredGroupMembership: h.pickRoles(),
			Namespaces: pick(h, nil, []string{"shop"})}
		text, err := json.Marshal(settings)
		must.NoError(h.t, err)
		h.builtInSettings = settings
		h.builtIn = &builtin.Account{Name: rarely(h, mainName, "SHOP"), Provider: rarely(h, "kubernetes", "aws"),
			Permissions: permission.FromAccount(settings), Settings: rarely(h, text, nil)}
		report.Accounts = append(report.Accounts, *h.builtIn)
		h.record("Clouddriver reports %s with %s", h.builtIn, string(h.builtIn.Settings))
	} else {
		h.record("Clouddriver reports no account")
	}

	loaded := pick(h, nil, []store.ReservationKey{{Name: mainName}})
	if !h.registry.Has(mainName) {
		loaded = nil
	}
	_, err := h.registry.BuiltIn().Record(h.t.Context(), "replica", report, loaded)
	must.NoError(h.t, err)
	if pick(h, true, true, false) {
		must.NoError(h.t, h.registry.RemoveContested(h.t.Context()))
		h.record("after the check for contested names, the accounts are %q", accountNames(h.registry))
	}
}

func (h *history) allowReplacement() {
	name := h.pickName()
	stated := pick(h, permission.Set{}, permission.Set{}, permission.New(nil, h.pickRoles()))
	subjects := pick(h, nil, nil, []string{"namespaces"}, []string{"permissions"}, []string{builtin.Unchecked})
	reason, err := h.registry.AllowReplacement(h.t.Context(), name, stated, subjects)
	must.NoError(h.t, err)
	h.record("allow-replacement %s with %v, approving %q => %q", name, stated, subjects, reason)
}

// compare stores the result of a comparison, as "fairlead adopt" does.
func (h *history) compare() {
	if h.builtIn == nil {
		return
	}
	approval, err := h.registry.BuiltIn().Approval(h.t.Context(), mainName)
	must.NoError(h.t, err)
	approval.Blockers = rarely(h, nil, []string{"access"})
	approval.Match = nil
	if approval.Blockers == nil {
		approval.Match = &builtin.Match{Cluster: rarely(h, clusterNamed("a"), nil),
			Identities: []string{pick(h, h.agents...).scope.Subject(), pick(h, h.agents...).scope.Subject()}}
	}
	must.NoError(h.t, h.registry.BuiltIn().Grant(h.t.Context(), approval))
	h.record("a comparison finds the blockers %q and the match %v", approval.Blockers, approval.Match)
}

func (h *history) defineAccount() {
	config, err := json.Marshal(map[string]any{"requiredGroupMembership": h.pickRoles()})
	must.NoError(h.t, err)
	d := dynamic.Definition{Name: rarely(h, mainName, "Shop", "shop-2"), AgentConfigJSON: string(config),
		Labels: pick(h, nil, groupLabel("own"), groupLabel("foreign")), Kubeconfig: []byte(tokenKubeconfig)}
	req := pick(h, dynamic.ChangeRequest{Source: "api"}, dynamic.ChangeRequest{Source: "api"},
		dynamic.ChangeRequest{Source: "api", Manager: teamAgent.manager, Team: teamAgent.team},
		dynamic.ChangeRequest{Source: builtin.SourceMigration}, dynamic.ChangeRequest{Source: builtin.SourceCopy},
		dynamic.ChangeRequest{Source: "scan", Origin: "stored:1"})
	h.comparisons = 0
	_, _, err = h.dynamic.CreateOrUpdate(h.t.Context(), req, d, false)
	h.record("define %s as %s with %v, from %s for team %q => %v, after %d comparisons", d.Name, config, d.Labels,
		req.Source, req.Team, err, h.comparisons)
}

const tokenKubeconfig = `{"apiVersion":"v1","kind":"Config","current-context":"c",
"clusters":[{"name":"c","cluster":{"server":"https://127.0.0.1:1"}}],"users":[{"name":"u","user":{"token":"t"}}],
"contexts":[{"name":"c","context":{"cluster":"c","user":"u"}}]}`

func (h *history) deleteDefinition() {
	row, exists := h.dynamic.Get(mainName)
	if !exists {
		return
	}
	_, err := h.store.DeleteDynamicAccount(h.t.Context(), row.Name, row.Version)
	must.NoError(h.t, err)
	h.loadDynamicAccounts()
	h.record("delete the definition")
	if h.registry.Declaration(mainName).GetDynamic() != 0 {
		h.removeAccount()
	}
}

// removeAccount leaves the rows that a removal leaves, without waiting for Clouddriver.
func (h *history) removeAccount() {
	h.deleteAccount()
	_, err := h.registry.BuiltIn().DeleteReservation(h.t.Context(), mainName)
	must.NoError(h.t, err)
	h.record("remove the account")
}

// returnAccount leaves the rows that a return leaves.
func (h *history) returnAccount() {
	if !h.registry.Has(mainName) {
		return
	}
	must.NoError(h.t, h.registry.BuiltIn().RetainReservation(h.t.Context(), mainName))
	must.NoError(h.t, h.store.MarkReturned(h.t.Context(), mainName))
	h.deleteAccount()
	h.record("return the account")
}

func (h *history) deleteAccount() {
	_, err := h.store.MarkAccountRemoving(h.t.Context(), mainName)
	must.NoError(h.t, err)
	h.poll()
	must.NoError(h.t, h.store.DeleteAccount(h.t.Context(), mainName))
	delete(h.sessions.served, mainName)
}

func (h *history) resumeAccount() {
	if !h.registry.IsReturned(mainName) {
		return
	}
	_, err := h.store.ResumeAccount(h.t.Context(), mainName)
	must.NoError(h.t, err)
	h.poll()
	h.record("resume the account")
}

func (h *history) approveMove() {
	cluster := pick(h, "uid:a", "uid:b")
	_, err := h.registry.AllowClusterMove(h.t.Context(), mainName, cluster)
	h.record("allow a move to %s => %v", cluster, err)
}

func (h *history) changeGroups() {
	h.groups = pick(h, nil,
		[]groupspec.Spec{{Name: "shops", Accounts: []string{"shop*"}, Labels: groupLabel("own")}},
		[]groupspec.Spec{{Name: "fleet", Accounts: []string{"shop*"}, Labels: groupLabel("foreign")}},
		[]groupspec.Spec{{Name: "fleet", Accounts: []string{"shop*", "db"}, Zones: []string{"eu"}}},
		[]groupspec.Spec{{Name: strings.ToUpper(mainName), Accounts: []string{"db"}}})
	var names []string
	for _, g := range h.groups {
		names = append(names, fmt.Sprint(g.Name, g.Accounts, g.Labels, g.Zones))
	}
	h.record("the groups are %q", names)
}

func (h *history) changePolicy() {
	h.replaceAfter = pick(h, 0, time.Nanosecond, 48*time.Hour)
	h.record("replaceAfter is %s", h.replaceAfter)
	h.waitForDatabaseClock()
}

// waitForDatabaseClock lets the shortest replaceAfter pass, which is compared with a clock in milliseconds.
func (h *history) waitForDatabaseClock() {
	if h.replaceAfter == time.Nanosecond {
		time.Sleep(2 * time.Millisecond)
	}
}

func (h *history) toggleSession() {
	h.sessions.served[mainName] = h.registry.Has(mainName) && !h.sessions.served[mainName]
	h.record("the account has a session: %t", h.sessions.served[mainName])
}

// serveByArmory changes tables whose changes no bridge is notified of, so it also ends all sessions.
func (h *history) serveByArmory() {
	h.isPluginActive = !h.isPluginActive
	h.db.Exec(h.t, "INSERT INTO kubesvc_accounts VALUES ('"+mainName+"')")
	for _, a := range h.agents {
		a.verdict = nil
	}
	h.record("the Armory Scale Agent serves the account: %t", !h.isPluginActive)
}
