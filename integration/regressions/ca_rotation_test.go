package regressions

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

// caRotation runs the CLI against real bridges and agents. Agent n connects to bridge n.
type caRotation struct {
	t   *testing.T
	ctx context.Context
	env *testenv.Env
	cli string
}

func TestCARotation_CannotLockOutTheFleet(t *testing.T) {
	t.Parallel()
	env := testenv.UpForTest(t, testenv.Options{
		Clouddriver: testenv.NoClouddriver, Cluster: testenv.EmbeddedCluster, Clusters: 2, Bridges: 2,
	})
	r := &caRotation{t, must.Context(t, 8*time.Minute), env, testenv.Program(t, testenv.CLIProgram)}
	first, second := env.Clusters[0].Account, env.Clusters[1].Account

	r.await(true, "ca generate")
	previous, next := r.cas().GetPin(), r.cas().GetNextPin()
	both := previous + "," + next
	r.await(true, "ca show", "0 of 2 clients", first, second, "not ready")

	t.Log("An agent on another bridge reloads its pins without a restart.")
	r.replacePin(1, previous, both)
	r.await(true, "ca show", "1 of 2 clients")
	out := r.await(false, "ca activate --allow-unverified", "("+first+"): does not have the pin", next, "--force")
	if strings.Contains(out, second) {
		t.Errorf("the error names an agent that has the pin:\n%s", out)
	}

	t.Log("A disconnected agent is not assumed to be ready.")
	must.NoError(t, env.Stop(r.ctx, "agent", 0, false))
	r.await(false, "ca activate", "("+first+"): is disconnected", "--allow-unverified")
	must.NoError(t, env.Start(r.ctx, "agent", 0))

	t.Log("A forced activation locks out one agent. The other agent gets a certificate from the new CA.")
	r.await(true, "ca activate --force", next, "fairlead ca rollback", "locked out")
	r.await(true, "token create --accounts late", next+","+previous)
	r.restartBridges()
	must.NoError(t, env.Stop(r.ctx, "agent", 1, false)) // Restart would also wait for the agent that is locked out.
	must.NoError(t, env.Start(r.ctx, "agent", 1))
	r.awaitConnected(second)
	r.await(true, "ca show", "1 of 2 clients", first, "is disconnected")
	r.await(false, "ca retire --force", "may be valid for another")

	t.Log("The rollback survives a restart, and brings back both agents.")
	r.await(true, "ca rollback", previous)
	r.restartBridges()
	r.awaitConnected(first, second)
	if cas := r.cas(); cas.GetPin() != previous || cas.GetNextPin() != next {
		t.Errorf("CAs after the rollback: %v", cas)
	}

	t.Log("Once every agent has both pins, the activation needs no flag.")
	r.replacePin(0, previous, both)
	r.await(true, "ca activate", next)
	r.restartBridges()
	r.awaitConnected(first, second)
	r.await(true, "ca show", "fairlead ca retire", "2 of 2 clients")

	t.Log("A rollback does not lock out an agent that has dropped the previous pin.")
	r.replacePin(1, both, next)
	must.NoError(t, env.Restart(r.ctx, "agent", 1, false))
	r.awaitConnected(first, second)
	r.await(false, "ca rollback", "("+second+"): does not have the pin", "--force")

	t.Log("A plugin that is set up now trusts both CAs.")
	dir := t.TempDir()
	r.await(true, "plugin certificate --dir "+dir)
	cas, err := os.ReadFile(filepath.Join(dir, "ca.crt"))
	if n := strings.Count(string(cas), "BEGIN CERTIFICATE"); err != nil || n != 2 {
		t.Errorf("ca.crt has %d certificates, want 2; error: %v", n, err)
	}

	t.Log("A day later, the previous CA is retired only if no agent may depend on it.")
	must.NoError(t, env.Stop(r.ctx, "agent", 0, false))
	r.await(true, "ca show", first, "is disconnected")
	must.NoError(t, env.SetClock("bridge", 0, 25*time.Hour))
	r.await(false, "ca retire", "("+first+"): is disconnected")
	r.await(true, "ca retire --allow-unverified", next)
	r.await(false, "ca rollback", "there is no previous CA")
}

// await runs a command against the first bridge until it has the expected result and prints all parts. It returns the
// output.
func (r *caRotation) await(succeeds bool, command string, parts ...string) (out string) {
	r.t.Helper()
	bridge := r.env.Bridges[0]
	arguments := append(strings.Fields(command), "--bridge", bridge.Admin, "--token-file", bridge.AdminTokenFile)
	must.NoError(r.t, testenv.Wait(must.Context(r.t, 90*time.Second), func(ctx context.Context) error {
		raw, err := exec.CommandContext(ctx, r.cli, arguments...).CombinedOutput()
		out = string(raw)
		if err == nil && !succeeds {
			r.t.Fatalf("fairlead %s succeeded:\n%s", command, out)
		}
		isMissing := func(part string) bool { return !strings.Contains(out, part) }
		if (err == nil) != succeeds || slices.ContainsFunc(parts, isMissing) {
			return errors.Join(fmt.Errorf("fairlead %s: want %q in:\n%s", command, parts, out), err)
		}
		return nil
	}))
	if strings.HasPrefix(command, "ca ") { // Other commands can print a token.
		r.t.Logf("$ fairlead %s\n%s", command, out)
	}
	return out
}

func (r *caRotation) cas() *adminv1.ReplaceAuthorityResponse {
	r.t.Helper()
	client, err := r.env.Bridges[0].AdminClient()
	must.NoError(r.t, err)
	response, err := client.ReplaceAuthority(r.ctx, connect.NewRequest(&adminv1.ReplaceAuthorityRequest{}))
	must.NoError(r.t, err)
	return response.Msg
}

func (r *caRotation) replacePin(agent int, from, to string) {
	r.t.Helper()
	file := r.env.Agents[agent].Config
	content, err := os.ReadFile(file)
	must.NoError(r.t, err)
	must.NoError(r.t, os.WriteFile(file, []byte(strings.Replace(string(content), from, to, 1)), 0o600))
}

// restartBridges stops all bridges before it starts any, so that no session survives.
func (r *caRotation) restartBridges() {
	r.t.Helper()
	for n := range r.env.Bridges {
		must.NoError(r.t, r.env.Stop(r.ctx, "bridge", n, false))
	}
	for n := range r.env.Bridges {
		must.NoError(r.t, r.env.Start(r.ctx, "bridge", n))
	}
}

// awaitConnected waits until agents serve exactly the given accounts.
func (r *caRotation) awaitConnected(accounts ...string) {
	r.t.Helper()
	client, err := r.env.Bridges[0].AdminClient()
	must.NoError(r.t, err)
	must.NoError(r.t, testenv.Wait(r.ctx, func(ctx context.Context) error {
		response, err := client.ListAgents(ctx, connect.NewRequest(&adminv1.ListAgentsRequest{}))
		if err != nil {
			return err
		}
		var served []string
		for _, agent := range response.Msg.GetAgents() {
			served = append(served, agent.GetAccounts()...)
		}
		if slices.Sort(served); !slices.Equal(served, slices.Sorted(slices.Values(accounts))) {
			return fmt.Errorf("agents serve %v, want %v", served, accounts)
		}
		return nil
	}))
}
