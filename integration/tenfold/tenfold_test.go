// Package tenfold sends ten times of what each limit of package limits allows to real programs, which have no more
// memory than the shipped manifests give them, and asserts that it is refused in words that say so, and that everybody
// else is served meanwhile.
package tenfold

import (
	"context"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
	"github.com/fairlead/fairlead/testenv"
)

// shipped is the memory that containers may have by operator and agent/deploy. A bridge needs some 520 MiB for all
// operations that it may have at once, where the processor is busy with other things too.
var shipped = map[string]int{testenv.BridgeProgram: 640 << 20, testenv.AgentProgram: 512 << 20}

// attempt sends too much. What is said to it has all these parts.
type attempt struct {
	limit string
	send  func(ctx context.Context) (said string, err error)
	says  []string
}

// elsewhere are limits that a test of a package tries, by the test: here they would take a database, or a fleet,
// minutes.
var elsewhere = map[string]string{
	"AssignedAccounts":       "agent/internal/fleet TestFleet_EnforcesDynamicAccountLimit",
	"Tables":                 "bridge/internal/cache TestKindAndTableLimits_HoldAtTenTimesTheLimit",
	"KindsPerAccount":        "bridge/internal/cache TestKindAndTableLimits_HoldAtTenTimesTheLimit",
	"AgentsWithMetrics":      "bridge/internal/session/agentmetrics TestStore_EnforcesAgentLimit",
	"ChainCertificates":      "proto/proof TestParseChain_RejectsTenTimesLimits",
	"CertificateBytes":       "proto/proof TestParseChain_RejectsTenTimesLimits",
	"RSABits":                "proto/proof TestParseChain_RejectsTenTimesLimits",
	"OperationTimeout":       "bridge/internal/plugin TestOperationTimeout_IsCapped",
	"TokenBytes":             "agent/internal/identity TestCommand_CachesTokenAndRedactsErrors",
	"FormBytes":              "bridge/internal/console TestForm_RejectsOversizedBody",
	"GroupOutputBytes":       "bridge/internal/operations/group TestGroups_LimitAndReleaseBufferedOutput",
	"SecretBytes":            "agent/internal/secrets TestVault_RejectsOversizedSecret",
	"AccountNameBytes":       "bridge/internal/accounts TestCheckName_LimitsLength",
	"SessionRate":            "bridge/internal/session TestAdmission_OneIdentityCannotStarveOthers",
	"SessionRatePerIdentity": "bridge/internal/session TestAdmission_OneIdentityCannotStarveOthers",
	"SessionQueueTimeout":    "bridge/internal/session TestAdmission_OneIdentityCannotStarveOthers",
	"HealthConnections":      "bridge/internal/session TestHealth_ConnectionsHaveSeparateLimits",
	"PluginConnections":      "internal/httplimits TestServe_RejectsConnectionsWhileAllAreBusy",
	"AgentConnections":       "internal/httplimits TestServe_EvictsIdleConnectionForProbe",
	"BodyDrainTimeout":       "internal/httplimits TestServe_ClosesIncompleteRequests",
	"ClientIdleTimeout":      "internal/httplimits TestServe_DisconnectsClientThatDoesNotRead",
	"RequestReadTimeout":     "internal/httplimits TestServe_TimesOutEndlessBody",
}

func TestTenTimesOfWhatIsAllowedHurtsNobody(t *testing.T) {
	clusters := newClusters(t)
	env := testenv.UpForTest(t, testenv.Options{
		Clouddriver: testenv.NoClouddriver, Cluster: testenv.EmbeddedCluster, ConfigureAgent: clusters.configure,
		MemoryLimits: shipped,
	})
	p := &place{Env: env}
	var err error
	p.admin, err = env.Bridges[0].AdminClient()
	must.NoError(t, err)
	tried := make(map[string]bool)
	for _, a := range slices.Concat(p.agents(), p.unidentified(), p.people(), clusters.attempts(p)) {
		tried[a.limit] = true
		t.Run(a.limit, func(t *testing.T) {
			pids := map[string]int{testenv.BridgeProgram: env.Bridges[0].PID, testenv.AgentProgram: env.Agents[0].PID}
			for _, pid := range pids {
				must.NoError(t, os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", pid), []byte("5"), 0)) // a new peak
			}
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			served := func() error { return nil }
			if a.limit != "Operations" { // for which the agent stands still
				served = p.keepsServing(ctx)
			}
			said, err := a.send(ctx)
			must.NoError(t, err)
			for _, part := range a.says {
				if !strings.Contains(said, part) {
					t.Errorf("got %.500q, want it to contain %q", said, part)
				}
			}
			must.NoError(t, served())
			for part, pid := range pids {
				most := peak(t, pid)
				t.Logf("%s: at most %d MiB", part, most>>20)
				if most > shipped[part] {
					t.Errorf("the %s needed %d MiB, and has %d", part, most>>20, shipped[part]>>20)
				}
			}
		})
	}
	for _, limit := range names(t) {
		if !tried[limit] && elsewhere[limit] == "" {
			t.Errorf("limits.%s is not tested", limit)
		}
	}
}

func TestWhatIsTriedElsewhereIs(t *testing.T) {
	for limit, where := range elsewhere {
		folder, name, _ := strings.Cut(where, " ")
		if out, err := exec.CommandContext(t.Context(), "grep", "-rqw", "func "+name, "--include=*_test.go",
			"../../"+folder).CombinedOutput(); err != nil {
			t.Errorf("%s: there is no %s: %s", limit, where, out)
		}
	}
}

// place is where too much is sent to.
type place struct {
	*testenv.Env

	admin adminv1connect.AdminServiceClient
}

// keepsServing has the account that there is do operations until the function that it returns is called, which tells
// what went wrong.
func (p *place) keepsServing(ctx context.Context) (end func() error) {
	ctx, cancel := context.WithCancel(ctx)
	failed := make(chan error, 1)
	go func() {
		for ctx.Err() == nil {
			if err := p.reads(ctx); err != nil && ctx.Err() == nil {
				failed <- fmt.Errorf("meanwhile an operation failed: %w", err)
				return
			}
		}
		failed <- nil
	}()
	return func() error { cancel(); return <-failed }
}

// reads asks the account's cluster for something.
func (p *place) reads(ctx context.Context) error {
	request := connect.NewRequest(&adminv1.ExecuteRequest{
		Account: p.Clusters[0].Account, Arguments: []string{"-o", "json", "--namespace=default", "get", "service",
			"kubernetes"}, TimeoutMs: 60_000,
	})
	secret, err := os.ReadFile(p.Bridges[0].AdminTokenFile)
	if err != nil {
		return err
	}
	request.Header().Set("Authorization", "Bearer "+strings.TrimSpace(string(secret)))
	stream, err := p.admin.Execute(ctx, request)
	if err != nil {
		return err
	}
	defer func() { _ = stream.Close() }()
	var stderr []byte
	for stream.Receive() {
		stderr = append(stderr, stream.Msg().GetStderr()...)
		if exit, is := stream.Msg().GetFrame().(*adminv1.ExecuteResponse_ExitCode); is && exit.ExitCode != 0 {
			return fmt.Errorf("exit code %d: %s", exit.ExitCode, stderr)
		}
	}
	return stream.Err()
}

// problem waits until an account has one with these parts, and returns it.
func (p *place) problem(ctx context.Context, account, part string) (said string, err error) {
	err = testenv.Wait(ctx, func(ctx context.Context) error {
		answer, err := p.admin.GetAccount(ctx, connect.NewRequest(&adminv1.GetAccountRequest{Name: account}))
		if err != nil {
			return err
		}
		said = answer.Msg.GetAccount().GetProblem() + " " + fmt.Sprint(answer.Msg.GetFindings())
		if !strings.Contains(said, part) {
			return fmt.Errorf("account %s says %s", account, said)
		}
		return nil
	})
	return said, err
}

// names are those of the constants.
func names(t *testing.T) (all []string) {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), "../../internal/limits/limits.go", nil, 0)
	must.NoError(t, err)
	for _, declared := range file.Decls {
		if group, is := declared.(*ast.GenDecl); is && group.Tok == token.CONST {
			for _, spec := range group.Specs {
				all = append(all, spec.(*ast.ValueSpec).Names[0].Name)
			}
		}
	}
	return all
}

// peak is the largest resident memory of a process, in bytes, without its program's file: the kernel takes those pages
// back.
func peak(t *testing.T, pid int) int {
	t.Helper()
	content, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	must.NoError(t, err)
	_, rest, _ := strings.Cut(string(content), "VmHWM:")
	var kilobytes int
	_, err = fmt.Sscan(rest, &kilobytes)
	must.NoError(t, err)
	return kilobytes << 10
}
