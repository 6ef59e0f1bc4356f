package convergence

import (
	"fmt"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

// lane has an account in each cluster, and runs one sequence at a time. That sequence can freeze the accounts, fail
// their requests and kill the follower's agent without affecting other sequences. All canaries share one agent.
type lane struct {
	env      *environment
	accounts [clusterCount]string
	proxies  [clusterCount]*apiProxy
	// agent is the index of the follower's agent.
	agent                             int
	isAgentStopped, usesPreviousAgent bool
}

func newLanes(t *testing.T, env *environment, count int) (lanes []*lane) {
	joinAgent := func(accounts ...any) int {
		n, err := env.JoinConfiguredAgent(t.Context(), func(config map[string]any) {
			config["kubernetes"] = map[string]any{"accounts": accounts}
			config["clouddriver"].(map[string]any)["backoff"] = map[string]any{"maxDelay": int64(time.Second)}
		}, runtimeVariables()...)
		must.NoError(t, err)
		return n
	}
	var canaries []any
	for i := range count {
		l := &lane{env: env, accounts: [...]string{fmt.Sprint("canary-", i), fmt.Sprint("follower-", i)}}
		var accounts [clusterCount]any
		for n, name := range l.accounts {
			l.proxies[n] = newAPIProxy(t, env.Clusters[n].Kubeconfig)
			accounts[n] = map[string]any{"name": name, "kubeconfigFile": l.proxies[n].kubeconfig}
		}
		l.agent = joinAgent(accounts[follower])
		lanes, canaries = append(lanes, l), append(canaries, accounts[canary])
	}
	joinAgent(canaries...)
	return lanes
}

// resetLane removes the faults that a failed sequence has left, and selects the release of the follower's agent.
// onWrite receives the response to each write in a cluster.
func (a adminClient) resetLane(usesPreviousAgent bool, onWrite func(n int, response []byte)) {
	l := a.lane
	for n, proxy := range l.proxies {
		proxy.reset(a.name, func(response []byte) { onWrite(n, response) })
	}
	// This fails unless the account is frozen.
	_, _ = a.env.admin.UnfreezeAccounts(a.ctx,
		connect.NewRequest(&adminv1.UnfreezeAccountsRequest{Patterns: []string{l.accounts[follower]}}))
	if l.usesPreviousAgent != usesPreviousAgent && !l.isAgentStopped {
		a.killAgent()
	}
	if l.usesPreviousAgent = usesPreviousAgent; l.isAgentStopped {
		a.startAgent()
	}
	a.awaitAgents()
}

func (a adminClient) awaitAgents() {
	a.awaitConnection(canary, true)
	a.awaitConnection(follower, !a.lane.isAgentStopped)
}

func (a adminClient) killAgent() {
	must.NoError(a.t, a.env.Stop(a.ctx, "agent", a.lane.agent, true))
	a.lane.isAgentStopped = true
	a.awaitConnection(follower, false)
}

func (a adminClient) startAgent() {
	programs := a.env.current
	if a.lane.usesPreviousAgent {
		programs = a.env.previous
	}
	must.NoError(a.t, a.env.StartProgram(a.ctx, "agent", a.lane.agent, programs[testenv.AgentProgram]))
	a.lane.isAgentStopped = false
	a.awaitConnection(follower, true)
}
