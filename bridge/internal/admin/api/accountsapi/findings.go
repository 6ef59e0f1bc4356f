package accountsapi

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/fairlead/fairlead/bridge/internal/admin/accounthealth"
	"github.com/fairlead/fairlead/bridge/internal/admin/doctor"
	"github.com/fairlead/fairlead/bridge/internal/core/cache/polls"
	"github.com/fairlead/fairlead/internal/humantime"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/shell"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

const eligibleAgentFix = "connect an agent that is authorized for this account and is in the account's zone. " +
	`Run "fairlead agent list" to see the connected agents`

// removalAdviceDelay is how long an account must be disconnected before its fix mentions a removal.
const removalAdviceDelay = time.Hour

// GetAccount returns one account with its findings and its declaration.
func (l *AccountsHandler) GetAccount(ctx context.Context,
	r *connect.Request[adminv1.GetAccountRequest]) (*connect.Response[adminv1.GetAccountResponse], error) {
	name := r.Msg.GetName()
	list, err := l.ListAccounts(ctx, connect.NewRequest(&adminv1.ListAccountsRequest{}))
	if err != nil {
		return nil, err
	}
	index := slices.IndexFunc(list.Msg.GetAccounts(), func(a *adminv1.Account) bool { return a.GetName() == name })
	if index < 0 {
		return nil, accountNotFoundError(name)
	}
	response := &adminv1.GetAccountResponse{Account: list.Msg.GetAccounts()[index]}
	response.Findings = l.findings(response.GetAccount())
	if f := response.GetAccount().GetFreeze(); f != nil {
		// Add the freeze as a finding. ListAccounts omits it, because a freeze is intentional and needs no attention.
		response.Findings = append(response.Findings, freezeFinding(f))
	}
	if registered, ok := l.Registry.Get(name); ok {
		response.Findings = withOutcomes(response.Findings, outcomeFindings(registered, time.Now()))
		text, err := protojson.MarshalOptions{Multiline: true}.Marshal(registered.Declaration)
		if err != nil {
			return nil, connect.NewError(connect.CodeInternal, fmt.Errorf("failed to encode the settings of account %q: %w", name, err))
		}
		response.Declaration = string(text)
	}
	return connect.NewResponse(response), nil
}

// freezeFinding returns the finding for a frozen account.
func freezeFinding(f *adminv1.Freeze) *adminv1.Finding {
	return &adminv1.Finding{
		Check:      "frozen",
		ReasonCode: string(reasoncode.Frozen),
		Level:      "warning",
		Text: fmt.Sprintf("changes are rejected until %s (frozen by %s: %s)", f.GetUntil().AsTime().Format(time.RFC3339),
			f.GetActor(), f.GetReason()),
		Fix:   fmt.Sprintf("wait for the freeze to expire, or lift it with \"fairlead unfreeze %s\"", shell.Quote(f.GetPattern())),
		Since: f.GetSince(),
	}
}

// findings returns the result of accountFindings, and any problem with polls. The fix for a disconnected agent
// starts with any likely cause outside of that agent.
func (l *AccountsHandler) findings(a *adminv1.Account) []*adminv1.Finding {
	list := accountFindings(a, l.AgentsAddress)
	for _, f := range list {
		if f.GetCheck() != "agent-away" {
			continue
		}
		if advice := l.sharedCauseAdvice(); advice != "" {
			f.Fix = advice + ". Otherwise, " + f.GetFix()
		}
		f.Fix += l.describeExpiry(a.GetName())
	}
	if problem := l.pollProblem(a); problem.Text != "" {
		finding := &adminv1.Finding{Check: "polls", Level: "warning", Text: problem.Text, Fix: problem.Fix,
			ReasonCode: string(problem.Code)}
		if problem.IsOutdated {
			finding.Level = "fault"
		}
		// ListAccounts makes the text the account's problem, whose general finding has no suitable fix.
		list = slices.DeleteFunc(list,
			func(f *adminv1.Finding) bool { return f.GetReasonCode() == string(problem.Code) })
		list = append(list, finding)
	}
	return list
}

// describeExpiry returns a sentence to append to the fix of a disconnected account that will expire, or "".
func (l *AccountsHandler) describeExpiry(name string) string {
	if l.Retention == nil || l.Retention(name) == 0 {
		return ""
	}
	if l.IsBuiltIn != nil && l.IsBuiltIn(name) {
		return "" // The replacement of a built-in account never expires.
	}
	return ". Unless the agent returns, the account will be removed automatically after it has been disconnected for " +
		humantime.Format(l.Retention(name)) + " (removeAfter)"
}

// sharedCauseAdvice returns the advice for a condition of the bridges that can disconnect any account, or "".
func (l *AccountsHandler) sharedCauseAdvice() string {
	if l.CannotPublishSessions != nil && l.CannotPublishSessions() {
		return "fix the database first, because the bridges cannot record an agent that has reconnected"
	}
	if l.CanRollBackCA != nil && l.CanRollBackCA() {
		return doctor.CALockoutAdvice
	}
	return ""
}

// pollProblem returns the problem with the polls of a connected account. Other states explain missing polls already.
func (l *AccountsHandler) pollProblem(a *adminv1.Account) polls.AccountProblem {
	if l.PollProblem == nil || a.GetState() != "connected" {
		return polls.AccountProblem{}
	}
	return l.PollProblem(a.GetName())
}

// accountFindings returns the problems of an account, each with a suggested fix. address is the address that agents
// connect to.
func accountFindings(a *adminv1.Account, address string) (list []*adminv1.Finding) {
	add := func(code reasoncode.Code, check, level, text, fix string) {
		list = append(list, &adminv1.Finding{Check: check, Level: level, Text: text, Fix: fix, Since: a.GetSince(),
			ReasonCode: string(code)})
	}
	name, code := a.GetName(), reasoncode.Code(a.GetProblemCode())
	if accounthealth.IsNotLoaded(a) {
		add(code, "not-loaded", "fault", a.GetProblem(), suggestLoadFix(code))
		return list
	}
	switch a.GetState() {
	case "paused":
		if code == reasoncode.ServedByArmory {
			add(code, "beside-armory", "warning",
				problemServedByArmory+". Pipelines still deploy through the Armory Scale Agent",
				fmt.Sprintf("disable the Armory plugin, and caching starts automatically. To start caching now, run \"fairlead account resume %s\"",
					shell.Quote(name)))
			return list
		}
		add(reasoncode.Paused, "paused", "warning",
			"caching is paused, so Spinnaker shows outdated resources. Deployments still work",
			fmt.Sprintf("run \"fairlead account resume %s\" to resume caching", shell.Quote(name)))
	case "released":
		add(reasoncode.Released, "released", "warning",
			"the account was released to Clouddriver's built-in provider, and agents that declare it are rejected",
			fmt.Sprintf("run \"fairlead account resume %s\" to serve the account through its agent again", shell.Quote(name)))
		return list
	case "stale":
		if accounthealth.IsReconnecting(a) {
			add(reasoncode.Disconnected, "reconnecting", "warning",
				"the agent's session has just ended. Deployments wait for the next session",
				"wait a few seconds, because agents reconnect periodically")
			return list
		}
		if code == reasoncode.Revoked || code == reasoncode.Expired {
			add(code, "agent-away", "fault", a.GetProblem()+". Deployments fail",
				fmt.Sprintf(`give the agent a new token with "fairlead agent join" or "fairlead token create". `+
					`If the cluster is retired, run "fairlead account remove %s --yes"`, shell.Quote(name)))
			return list
		}
		if code == reasoncode.DeclarationRejected {
			add(code, "refused", "fault", a.GetProblem(),
				"resolve the rejection, or start the account's own agent if the rejected agent is another one")
			return list
		}
		if code == reasoncode.NoEligibleAgent {
			add(code, "problem", "fault", a.GetProblem(), eligibleAgentFix)
			return list
		}
		cause, target := "no agent has connected for this account", "the bridges"
		if a.GetAgent() != "" {
			cause = "agent " + a.GetAgent() + " is not connected to any bridge, or no longer declares the account"
		}
		target = cmp.Or(address, target)
		add(reasoncode.Disconnected, "agent-away", "fault",
			cause+". Deployments fail, and Spinnaker shows the last known state", suggestReconnectFix(a, target))
	}
	listFaults, listWarnings := listFailureFindings(a)
	switch problem := a.GetProblem(); {
	case problem == "", len(listFaults) > 0:
	case accounthealth.IsWaiting(a):
		add(code, "refused", "warning", problem, accounthealth.WaitingAdvice)
	case code == reasoncode.DeclarationRejected:
		add(code, "refused", "fault", problem,
			"resolve the rejection, correct the name, or remove the account from kubernetes.accounts in the agent configuration")
	case a.GetState() == "failed" && (code == reasoncode.NoEligibleAgent || code == reasoncode.Disconnected):
		add(code, "problem", "fault", problem, eligibleAgentFix)
	default:
		add(code, "problem", "fault", problem, suggestFix(code))
	}
	list = slices.Concat(list, listFaults, listWarnings)
	if n := len(a.GetKindsPending()); n > 0 && a.GetState() == "connected" &&
		!slices.ContainsFunc(a.GetListFailures(), affectsAllResources) {
		add(reasoncode.KindsPending, "kinds-pending", "warning",
			fmt.Sprintf("%d of %d kinds are not synced with the cluster yet: %s", n,
				accounthealth.KindCount(a), strings.Join(a.GetKindsPending(), ", ")),
			fmt.Sprintf("the initial sync can take a few minutes. If it does not finish, run \"fairlead account resync %s\" to see which kinds differ, "+
				"and check the agent's /watches endpoint for failed watches", shell.Quote(name)))
	}
	return list
}

// suggestReconnectFix returns the fix for an account without an agent. It suggests a removal only after a long time,
// because a fault of a bridge or the network also disconnects accounts.
func suggestReconnectFix(a *adminv1.Account, address string) string {
	fix := fmt.Sprintf("check that the agent pod is running, that it can reach %s through any load balancer or proxy, "+
		`and that its token is valid ("fairlead token list"). `+
		"The agent's log and its /readyz endpoint show why it cannot connect. "+
		`If "fairlead agent list" shows the agent, "fairlead-agent config check" shows why it omits the account`, address)
	if time.Since(a.GetSince().AsTime()) < removalAdviceDelay {
		return fix
	}
	return fix + ". If the cluster was deleted or the account was removed from the agent, " +
		`run "fairlead account remove ` + shell.Quote(a.GetName()) + ` --yes"`
}

// suggestFix returns the fix for an account's problem.
func suggestFix(code reasoncode.Code) string {
	switch code {
	case reasoncode.InvalidConfiguration:
		return "fix the error in the agent configuration or the kubeconfig. The agent reloads both within seconds. " +
			"If the agent restarts before the fix, it stops serving the account"
	case reasoncode.ClusterMismatch:
		return "restore the account's kubeconfig, or allow the move. The agent retries within a minute"
	case reasoncode.CacheRepairPending:
		return "wait for the automatic repair, during which deployments still work"
	case reasoncode.NamespaceForbidden:
		return "restore the namespace and its RoleBinding, or change the account's namespaces setting. " +
			"The agent retries within a minute"
	case reasoncode.ListFailed:
		return "apply the fix of each kind or namespace that cannot be listed or watched. The agent retries within a minute. " +
			"Until then, Spinnaker shows outdated resources or none"
	case reasoncode.Unauthorized, reasoncode.CredentialsUnavailable:
		return "update the account's kubeconfig, token or Vault secret. The agent loads new credentials within seconds, without a restart"
	case reasoncode.Forbidden:
		return "grant the agent the missing RBAC permission (Helm values rbac.level and rbac.extraRules), or limit the account to the kinds and namespaces that the agent can access"
	case reasoncode.TLSFailed:
		return "check that certificate-authority-data and the server name in the account's kubeconfig match the API server's certificate"
	case reasoncode.Unreachable:
		return "check that the API server is running, and that no network policy, firewall or proxy blocks the agent from reaching it"
	}
	return suggestLoadFix(code)
}

// suggestLoadFix returns the fix for an account whose settings or credentials an agent cannot load.
func suggestLoadFix(code reasoncode.Code) string {
	const retry = ". The agent retries automatically"
	switch code {
	case reasoncode.InvalidConfiguration:
		return "fix the error in the agent configuration or the kubeconfig" + retry
	case reasoncode.VaultSealed:
		return `unseal Vault with "vault operator unseal"` + retry
	case reasoncode.VaultLoginFailed:
		return "check the auth method, role and credentials in the agent's secrets.vault, and the role in Vault" + retry
	case reasoncode.SecretStoreUnavailable:
		return "check that the secret store is running and that the agent can reach it. " +
			"For Vault, check secrets.vault.url and secrets.vault.tls.cacertFile" + retry
	case reasoncode.SecretUnreadable:
		return "check that the secret and the key in the reference exist, and that the agent may read them. " +
			"For Vault, check the mount and the policy" + retry
	}
	return "search the agent's log for the account name, and check the agent's /accounts endpoint"
}
