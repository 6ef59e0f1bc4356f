package accounts_test

import (
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/decision"
	"github.com/fairlead/fairlead/internal/clusterid"
	"github.com/fairlead/fairlead/internal/inheritance"
	"github.com/fairlead/fairlead/internal/permission"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/seed"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// TestHistories_KeepAdmissionProperties runs random histories of declarations, definitions, approvals, returns and
// changes of the configuration. After each step, it checks what a user expects of the verdicts.
func TestHistories_KeepAdmissionProperties(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	for _, s := range seed.Consecutive(t, 150) {
		h := newHistory(w, s)
		for range stepsInHistory {
			if step := h.nextStep(); step != nil {
				step()
			} else {
				h.declare(h.nextDeclaration())
			}
			h.checkVerdictsAreCurrent()
			if t.Failed() {
				t.Fatalf("rerun with %s=%d %s=1:\n%s", seed.EnvVar, s, seed.SequencesEnvVar, strings.Join(h.log, "\n"))
			}
		}
	}
}

func (h *history) declare(a *agentState) {
	if a.declared.GetDynamic() == 0 && rarely(h, false, true) {
		a.declared = &linkv1.Account{Name: a.declared.GetName(), Cluster: a.declared.GetCluster(),
			UnsetSettings: inheritance.Names()}
	}
	name := a.declared.GetName()
	before := h.registry.Declaration(name)
	approval, err := h.registry.BuiltIn().Approval(h.t.Context(), name)
	must.NoError(h.t, err)

	verdicts, err := h.registry.Declare(h.t.Context(), a.agent, a.scope, assignedAccounts{h.world},
		[]*linkv1.Account{a.declared})
	must.NoError(h.t, err)
	a.verdict = &verdicts[0]
	h.record("%s declares {%v} => %q", a.agent.GetName(), a.declared, a.verdict.GetReason())
	h.waitForDatabaseClock()

	after := h.registry.Declaration(name)
	if !a.verdict.GetAccepted() {
		h.checkNotAccepted(a, before, after)
		return
	}
	h.checkCluster(a, before, after)
	if h.takesBuiltInName(before, after) && h.isPluginActive && !approval.IsReturned() {
		h.checkHandover(a, approval, after)
	}
	keepsSource := before.GetInherited() != nil && after.GetDynamic() == 0
	if keepsSource && !proto.Equal(before.GetInherited(), after.GetInherited()) {
		h.t.Errorf("the inherited settings changed to {%v}", after.GetInherited())
	}
}

func (h *history) hasReplaceableBuiltIn(name string) bool {
	return h.builtIn != nil && h.builtIn.Name == name && h.builtIn.IsKubernetes()
}

// takesBuiltInName reports whether an agent's configuration has just got the name of the built-in account.
func (h *history) takesBuiltInName(before, after *linkv1.Account) bool {
	wasConfigured := before != nil && before.GetDynamic() == 0
	return !wasConfigured && after.GetDynamic() == 0 && h.hasReplaceableBuiltIn(after.GetName())
}

func (h *history) checkNotAccepted(a *agentState, before, after *linkv1.Account) {
	if !proto.Equal(before, after) {
		h.t.Errorf("a declaration that was not accepted changed the account to {%v}", after)
	}
	name := a.declared.GetName()
	if a.verdict.GetWaiting() && !h.hasReplaceableBuiltIn(name) && !h.registry.IsReturned(name) {
		h.t.Error("the agent waits, but there is no built-in account to move")
	}
}

// checkCluster checks that an account moves to another cluster only for a reason.
func (h *history) checkCluster(a *agentState, before, after *linkv1.Account) {
	if clusterid.IsSame(before.GetCluster(), after.GetCluster()) {
		return
	}
	isApproved := slices.Contains(after.GetCluster(), before.GetApprovedCluster())
	isRebuilt := h.replaceAfter > 0 && !h.sessions.served[after.GetName()]
	isRedefined := before.GetDynamic() != 0 && after.GetDynamic() != 0
	hasNewCredentials := isRedefined || len(a.declared.GetFormerCluster()) > 0
	if !isApproved && !isRebuilt && !hasNewCredentials {
		h.t.Errorf("the account moved from %q to %q", before.GetCluster(), after.GetCluster())
	}
}

// checkHandover checks that a moved account is the one that was compared, and keeps its limits.
func (h *history) checkHandover(a *agentState, approval builtin.Approval, moved *linkv1.Account) {
	if approval.Match == nil || !slices.Contains(approval.Match.Identities, a.scope.Subject()) {
		h.t.Error("the agent got the account without a comparison")
	}
	if len(approval.Approved) > 0 {
		return
	}
	if excess := permission.FromAccount(moved).DescribeExcess(h.builtIn.Permissions); excess != "" {
		h.t.Errorf("the moved account grants %s", excess)
	}
	if !slices.Equal(moved.GetNamespaces(), h.builtInSettings.GetNamespaces()) {
		h.t.Errorf("the moved account has the namespaces %q", moved.GetNamespaces())
	}
}

// checkVerdictsAreCurrent checks that a session would notice every change of its verdict.
func (h *history) checkVerdictsAreCurrent() {
	for _, a := range h.agents {
		if a.verdict == nil {
			continue
		}
		if h.registry.IsOutdated(*a.verdict) {
			a.verdict = nil // Its session would declare the account again.
			continue
		}
		current, err := h.registry.DecideAgain(h.t.Context(), *a.verdict)
		must.NoError(h.t, err)
		if !isSameVerdict(*a.verdict, current) {
			h.t.Errorf("%s keeps the verdict %q, but would now get %q", a.agent.GetName(), a.verdict.GetReason(),
				current.Reason)
		}
	}
}

func isSameVerdict(kept accounts.Verdict, current decision.Verdict) bool {
	if kept.GetAccepted() {
		// The stored account is another agent's version, or the check for contested names will remove it.
		builtInRules := []decision.Rule{decision.RuleBuiltInName, decision.RulePermissions, decision.RuleHandover}
		return current.Outcome == decision.Accepted || slices.Contains(builtInRules, current.Rule)
	}
	if kept.IsRejectedByDatabase() {
		return current.Outcome == decision.Accepted
	}
	return kept.GetReason() == current.Reason
}
