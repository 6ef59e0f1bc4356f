package accounthealth

import (
	"cmp"
	"time"

	"github.com/fairlead/fairlead/internal/humantime"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/shell"
)

const eligibleAgentFix = "connect an agent that is authorized for this account and is in the account's zone. " +
	`Run "fairlead agent list" to see the connected agents`

// removalAdviceDelay is how long an account must be disconnected before its fix mentions a removal.
const removalAdviceDelay = time.Hour

// suggestReconnectFix returns the fix for an account whose agent is gone. It starts with any likely cause outside of
// that agent.
func (r *Result) suggestReconnectFix() string {
	return r.Bridge.sharedCauseAdvice() + r.suggestAgentFix() + r.describeExpiry()
}

// suggestAgentFix suggests a removal only after a long time, because a fault of a bridge or the network also
// disconnects accounts.
func (r *Result) suggestAgentFix() string {
	remove := `run "fairlead account remove ` + shell.Quote(r.Name) + ` --yes"`
	if r.Problem.source == sourceToken {
		return `give the agent a new token with "fairlead agent join" or "fairlead token create". ` +
			"If the cluster is retired, " + remove
	}

	removalAdvice := ""
	if r.Now.Sub(r.Since()) >= removalAdviceDelay {
		removalAdvice = ". If the cluster was deleted or the account was removed from the agent, " + remove
	}
	return "check that the agent pod is running, that it can reach " + cmp.Or(r.Bridge.AgentsAddress, "the bridges") +
		` through any load balancer or proxy, and that its token is valid ("fairlead token list"). ` +
		"If the agent cannot connect, its log and its /readyz endpoint show why. " +
		`If its log says "connected to a bridge" but "fairlead agent list" omits it, ` +
		"it has reached another installation, so correct its address or the DNS record, and restart the agent. " +
		`If "fairlead agent list" shows the agent, "fairlead-agent config check" shows why it omits the account` +
		removalAdvice
}

// sharedCauseAdvice returns the start of a fix for a condition of the bridges that can disconnect any account, or "".
func (b Bridge) sharedCauseAdvice() string {
	if b.CannotPublishSessions {
		return "fix the database first, because the bridges cannot record an agent that has reconnected. Otherwise, "
	}
	if b.IsRotatingCA {
		return "a CA rotation is in progress, and an agent without the new pin cannot connect, so " +
			`give the agent the active pin from "fairlead ca show", or run "fairlead ca rollback". Otherwise, `
	}
	return ""
}

// describeExpiry returns a sentence to append to the fix of a disconnected account that will expire, or "". The
// replacement of a built-in account never expires.
func (r *Result) describeExpiry() string {
	if r.Retention == 0 || r.HasBuiltIn {
		return ""
	}
	return ". Unless the agent returns, the account will be removed automatically after it has been disconnected for " +
		humantime.Format(r.Retention) + " (removeAfter)"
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
		return "if the error says that a certificate has expired or is not yet valid, " +
			"renew that certificate or correct the clock. Otherwise, check that certificate-authority-data " +
			"and the server name in the account's kubeconfig match the API server's certificate"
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
