package agentupgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/glob"
	"github.com/fairlead/fairlead/internal/reasoncode"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// searchTimeout limits the search for one agent's pod in the clusters of its accounts.
const searchTimeout = time.Minute

// generatedNamePattern matches a name with the random suffix that Kubernetes generates. An agent is named after its
// host, so this suffix tells its pod from the pods of identical Deployments in other clusters.
var generatedNamePattern = regexp.MustCompile(`^[a-z0-9.-]+[bcdfghjklmnpqrstvwxz2456789]{5}$`)

// Plan returns one entry for each selected agent with its replicas, and for each selected account without an agent.
func (u *Upgrader) Plan(ctx context.Context,
	r *adminv1.PlanAgentUpgradeRequest) (*adminv1.PlanAgentUpgradeResponse, error) {
	to, err := u.resolveTarget(r.GetVersion())
	if err != nil {
		return nil, err
	}
	agents, disconnected, err := u.selectAgents(ctx, r.GetAccounts())
	if len(disconnected) > 0 && backoff.Sleep(ctx, reconnectDelay) == nil {
		agents, disconnected = u.addReconnected(agents, disconnected)
	}
	if err != nil {
		return nil, err
	}
	list := mapConcurrently(agents, func(a store.Agent) *adminv1.AgentUpgrade { return u.planAgent(ctx, a, to) })
	for _, account := range disconnected {
		result := &adminv1.AgentUpgrade{Account: account, Command: commandTemplate(to)}
		list = append(list, setError(result, StateSkipped, errDisconnected))
	}
	slices.SortStableFunc(list, func(a, b *adminv1.AgentUpgrade) int {
		return cmp.Or(cmp.Compare(a.GetAccount(), b.GetAccount()), cmp.Compare(a.GetNamespace(), b.GetNamespace()),
			cmp.Compare(a.GetDeployment(), b.GetDeployment()), cmp.Compare(a.GetAgent(), b.GetAgent()))
	})
	list = slices.CompactFunc(list, func(a, b *adminv1.AgentUpgrade) bool {
		return a.GetAccount() == b.GetAccount() && a.GetNamespace() == b.GetNamespace() &&
			a.GetDeployment() == b.GetDeployment() && a.GetDeployment() != ""
	})
	return &adminv1.PlanAgentUpgradeResponse{Version: to.version.String(), Agents: list}, ctx.Err()
}

// selectAgents returns the agents that serve a matching account, and the matching accounts that no agent serves.
func (u *Upgrader) selectAgents(ctx context.Context, patterns []string) ([]store.Agent, []string, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if err := u.Directory.Refresh(ctx); err != nil {
		return nil, nil, err
	}
	accounts, complete := u.Accounts()
	if !complete {
		return nil, nil, errors.New("the bridge has not loaded all accounts yet")
	}
	for _, pattern := range patterns {
		if !slices.ContainsFunc(accounts, func(a *linkv1.Account) bool { return glob.Match(pattern, a.GetName()) }) {
			return nil, nil, errorf(reasoncode.AccountNotFound,
				`no account matches %q; run "fairlead account list" to see all accounts`, pattern)
		}
	}
	isSelected := func(name string) bool { return len(patterns) == 0 || glob.MatchAny(patterns, name) }
	var agents []store.Agent
	served := map[string]bool{}
	for _, agent := range u.Directory.Agents() {
		if len(patterns) == 0 || slices.ContainsFunc(agent.Accounts, isSelected) {
			agents = append(agents, agent)
		}
		for _, name := range agent.Accounts {
			served[name] = true
		}
	}
	var disconnected []string
	for _, account := range accounts {
		if name := account.GetName(); isSelected(name) && !served[name] {
			disconnected = append(disconnected, name)
		}
	}
	return agents, disconnected, nil
}

// addReconnected adds the agents that now serve a disconnected account, and returns the remaining accounts.
func (u *Upgrader) addReconnected(agents []store.Agent, disconnected []string) ([]store.Agent, []string) {
	remaining := slices.Clone(disconnected)
	for _, agent := range u.Directory.Agents() {
		serves := func(account string) bool { return slices.Contains(agent.Accounts, account) }
		if slices.ContainsFunc(disconnected, serves) {
			agents, remaining = append(agents, agent), slices.DeleteFunc(remaining, serves)
		}
	}
	return agents, remaining
}

func (u *Upgrader) planAgent(ctx context.Context, agent store.Agent, to target) *adminv1.AgentUpgrade {
	clients, err := u.locate(ctx, agent)
	var result *adminv1.AgentUpgrade
	// Several accounts can reach the agent's cluster, with different permissions.
	for _, c := range clients {
		if result, _ = c.preflight(ctx, to); result.GetReasonCode() != string(reasoncode.Forbidden) {
			break
		}
	}
	if result.GetAgent() != "" {
		return result
	}
	if result == nil {
		result = setError(&adminv1.AgentUpgrade{}, StateSkipped, err)
		if len(agent.Accounts) > 0 {
			result.Account = slices.Min(agent.Accounts)
		}
	}
	if result.Command = commandTemplate(to); to.isSatisfiedBy(agent.Version) {
		result = &adminv1.AgentUpgrade{Account: result.GetAccount(), State: StateCurrent}
	}
	result.Agent, result.PreviousVersion = agent.Name, agent.Version
	return result
}

// locate returns a client for each account through which an agent sees its own Deployment, or else an error.
func (u *Upgrader) locate(ctx context.Context, agent store.Agent) ([]*client, error) {
	if !generatedNamePattern.MatchString(agent.Name) {
		return nil, errorf(reasoncode.DeploymentNotFound,
			"the agent's host name is not that of a Deployment's pod; replace its binary or image where it runs")
	}
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	var clients []*client
	for _, account := range slices.Sorted(slices.Values(agent.Accounts)) {
		clients = append(clients, &client{upgrader: u, account: account, isPolling: true})
	}
	errs := mapConcurrently(clients, func(c *client) error { return c.findDeployment(ctx, agent.Name) })
	if clients = slices.DeleteFunc(clients, func(c *client) bool { return c.name == "" }); len(clients) > 0 {
		return clients, nil
	}
	if err := cmp.Or(errs...); err != nil {
		return nil, fmt.Errorf("cannot find the agent's Deployment: %w", err)
	}
	return nil, errorf(reasoncode.DeploymentNotFound,
		"the agent does not run in a Deployment in the cluster of any of its accounts")
}

// findDeployment sets the client's namespace and name if a Deployment in its cluster owns the pod.
func (c *client) findDeployment(ctx context.Context, pod string) error {
	pods, err := c.findPods(ctx, pod)
	if err != nil || len(pods) != 1 {
		return err
	}
	owner := metav1.GetControllerOf(&pods[0])
	if owner == nil || owner.Kind != "ReplicaSet" {
		return nil
	}
	var set appsv1.ReplicaSet
	_, err = c.get(ctx, &linkv1.Get{Kind: replicaSetKind, Namespace: pods[0].Namespace, Name: owner.Name}, &set)
	if owner = metav1.GetControllerOf(&set); err == nil && owner != nil && owner.Kind == "Deployment" {
		c.namespace, c.name = set.Namespace, owner.Name
	}
	return err
}

// findPods returns the pods with the given name.
func (c *client) findPods(ctx context.Context, name string) ([]corev1.Pod, error) {
	find := func(list *linkv1.List) ([]corev1.Pod, error) {
		list.Kinds = []string{"pods"}
		list.FieldSelector = "metadata.name=" + name
		return listItems[corev1.Pod](ctx, c, list)
	}

	// The default namespace of a service account is usually its pod's, which avoids a search of the whole cluster.
	pods, err := find(&linkv1.List{})
	if len(pods) > 0 {
		return pods, err
	}
	if err != nil {
		c.switchSession()
	}

	pods, clusterErr := find(&linkv1.List{AllNamespaces: true})
	if clusterErr == nil {
		return pods, nil
	}

	// The agent may have only Roles, and an account with another defaultNamespace.
	for _, namespace := range c.declaredNamespaces() {
		if pods, err := find(&linkv1.List{Namespace: namespace}); len(pods) > 0 {
			return pods, err
		}
	}
	return nil, clusterErr
}

func (c *client) declaredNamespaces() []string {
	accounts, _ := c.upgrader.Accounts()
	for _, account := range accounts {
		if account.GetName() == c.account {
			return account.GetNamespaces()
		}
	}
	return nil
}
