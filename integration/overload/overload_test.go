// Package overload sends ten times each limit of package limits to real binaries, which have only the memory that the
// shipped manifests allow. It checks that the input is rejected with a clear message and that other clients are still
// served.
package overload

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

// memoryLimits are the container memory limits in operator and agent/deploy. On a busy CPU, a bridge needs about 520
// MiB for the maximum number of concurrent operations.
var memoryLimits = map[string]int{testenv.BridgeProgram: 640 << 20, testenv.AgentProgram: 512 << 20}

// limitCase exceeds one limit. The resulting message must contain every string in want.
type limitCase struct {
	limit string
	send  func(ctx context.Context) (message string, err error)
	want  []string
}

// testedElsewhere maps limits to the package tests that cover them. Testing these limits here would take a database or
// a fleet several minutes.
var testedElsewhere = map[string]string{
	"FileBytes":              "integration/overload TestExpansion_ProgramsRejectFilesUnderMemoryCap",
	"ExpansionBytes":         "integration/overload TestExpansion_BridgeSurvivesUnderMemoryCap",
	"ManifestValues":         "integration/overload TestExpansion_BridgeSurvivesUnderMemoryCap",
	"MappingKeys":            "internal/safeyaml TestParse_LimitsMappings",
	"DecoderQueueTimeout":    "internal/safeyaml TestReader_WaitsForDecoderUntilDeadline",
	"UnbudgetedRequestBytes": "bridge/internal/base/requestbudget TestBudget_AdmitsOrdinaryWorkWhileFull",
	"SmallRequestBytes":      "bridge/internal/base/requestbudget TestBudget_AdmitsOrdinaryWorkWhileFull",
	"PluginBudgetBytes":      "integration/overload TestConcurrentRequests_BridgeSurvivesUnderMemoryCap",
	"AdminBudgetBytes":       "integration/overload TestConcurrentRequests_BridgeSurvivesUnderMemoryCap",
	"LoginFormBytes":         "bridge/internal/admin/console TestLogin_RejectsOversizedForm",
	"RequestQueueTimeout":    "bridge/internal/base/requestbudget TestBudget_RejectsAfterBoundedWait",
	"PluginReceiveTimeout":   "bridge/internal/base/requestbudget TestBudget_EvictsSlowSenders",
	"AdminReceiveTimeout":    "bridge/internal/base/requestbudget TestBudget_EvictsSlowSenders",
	"ReservationTTL":         "bridge/internal/base/requestbudget TestBudget_LongRequestsStopCounting",
	"AssignedAccounts":       "agent/internal/fleet TestFleet_EnforcesDynamicAccountLimit",
	"Tables":                 "bridge/internal/core/cache TestKindAndTableLimits_HoldAtTenTimesTheLimit",
	"KindsPerAccount":        "bridge/internal/core/cache TestKindAndTableLimits_HoldAtTenTimesTheLimit",
	"AgentsWithMetrics":      "bridge/internal/core/session/agentmetrics TestStore_EnforcesAgentLimit",
	"ChainCertificates":      "proto/proof TestParseChain_RejectsTenTimesLimits",
	"CertificateBytes":       "proto/proof TestParseChain_RejectsTenTimesLimits",
	"RSABits":                "proto/proof TestParseChain_RejectsTenTimesLimits",
	"OperationTimeout":       "bridge/internal/core/plugin TestOperationTimeout_IsCapped",
	"TokenBytes":             "agent/internal/identity TestCommand_CachesTokenAndRedactsErrors",
	"FormBytes":              "bridge/internal/admin/console TestForm_RejectsOversizedBody",
	"GroupOutputBytes":       "bridge/internal/group TestGroups_LimitAndReleaseBufferedOutput",
	"SecretBytes":            "agent/internal/secrets TestVault_RejectsOversizedSecret",
	"AccountNameBytes":       "bridge/internal/core/accounts TestCheckName_LimitsLength",
	"SessionRate":            "bridge/internal/core/session TestAdmission_OneIdentityCannotStarveOthers",
	"SessionRatePerIdentity": "bridge/internal/core/session TestAdmission_OneIdentityCannotStarveOthers",
	"SessionQueueTimeout":    "bridge/internal/core/session TestAdmission_OneIdentityCannotStarveOthers",
	"HealthConnections":      "bridge/internal/core/session TestHealth_ConnectionsHaveSeparateLimits",
	"PluginConnections":      "internal/httplimits TestServe_RejectsConnectionsWhileAllAreBusy",
	"AgentConnections":       "internal/httplimits TestServe_EvictsIdleConnectionForProbe",
	"BodyDrainTimeout":       "internal/httplimits TestServe_ClosesIncompleteRequests",
	"ClientIdleTimeout":      "internal/httplimits TestServe_DisconnectsClientThatDoesNotRead",
	"RequestReadTimeout":     "internal/httplimits TestServe_TimesOutEndlessBody",
}

func TestLimits_RejectTenfoldInput(t *testing.T) {
	clusters := newFakeClusters(t)
	env := testenv.UpForTest(t, testenv.Options{
		Clouddriver: testenv.NoClouddriver, Cluster: testenv.EmbeddedCluster, ConfigureAgent: clusters.configure,
		MemoryLimits: memoryLimits,
	})
	p := &fixture{Env: env}
	var err error
	p.admin, err = env.Bridges[0].AdminClient()
	must.NoError(t, err)
	tested := make(map[string]bool)
	for _, a := range slices.Concat(p.agentCases(), p.unidentifiedCases(), p.apiCases(), clusters.cases(p)) {
		tested[a.limit] = true
		t.Run(a.limit, func(t *testing.T) {
			pids := map[string]int{testenv.BridgeProgram: env.Bridges[0].PID, testenv.AgentProgram: env.Agents[0].PID}
			for _, pid := range pids {
				resetPeakRSS(t, pid)
			}
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			stopReads := func() error { return nil }
			if a.limit != "Operations" { // that case pauses the agent
				stopReads = p.startBackgroundReads(ctx)
			}
			message, err := a.send(ctx)
			must.NoError(t, err)
			for _, part := range a.want {
				if !strings.Contains(message, part) {
					t.Errorf("got %.500q, want it to contain %q", message, part)
				}
			}
			must.NoError(t, stopReads())
			for part, pid := range pids {
				peak := peakRSS(t, pid)
				t.Logf("%s: at most %d MiB", part, peak>>20)
				if peak > memoryLimits[part] {
					t.Errorf("the %s needed %d MiB, and has %d", part, peak>>20, memoryLimits[part]>>20)
				}
			}
		})
	}
	for _, limit := range limitNames(t) {
		if !tested[limit] && testedElsewhere[limit] == "" {
			t.Errorf("limits.%s is not tested", limit)
		}
	}
}

func TestLimits_ReferencedTestsExist(t *testing.T) {
	for limit, where := range testedElsewhere {
		folder, name, _ := strings.Cut(where, " ")
		if out, err := exec.CommandContext(t.Context(), "grep", "-rqw", "func "+name, "--include=*_test.go",
			"../../"+folder).CombinedOutput(); err != nil {
			t.Errorf("%s: there is no %s: %s", limit, where, out)
		}
	}
}

// fixture is the environment that receives the oversized input.
type fixture struct {
	*testenv.Env

	admin adminv1connect.AdminServiceClient
}

// startBackgroundReads runs operations on the cluster's account until stop is called. stop returns the first error.
func (p *fixture) startBackgroundReads(ctx context.Context) (stop func() error) {
	ctx, cancel := context.WithCancel(ctx)
	failed := make(chan error, 1)
	go func() {
		for ctx.Err() == nil {
			if err := p.readService(ctx); err != nil && ctx.Err() == nil {
				failed <- fmt.Errorf("meanwhile an operation failed: %w", err)
				return
			}
		}
		failed <- nil
	}()
	return func() error { cancel(); return <-failed }
}

// readService reads a Service from the account's cluster.
func (p *fixture) readService(ctx context.Context) error {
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
		if exit, ok := stream.Msg().GetFrame().(*adminv1.ExecuteResponse_ExitCode); ok && exit.ExitCode != 0 {
			return fmt.Errorf("exit code %d: %s", exit.ExitCode, stderr)
		}
	}
	return stream.Err()
}

// awaitProblem waits until an account's problem or findings contain part, and returns their text.
func (p *fixture) awaitProblem(ctx context.Context, account, part string) (message string, err error) {
	err = testenv.Wait(ctx, func(ctx context.Context) error {
		response, err := p.admin.GetAccount(ctx, connect.NewRequest(&adminv1.GetAccountRequest{Name: account}))
		if err != nil {
			return err
		}
		message = response.Msg.GetAccount().GetProblem() + " " + fmt.Sprint(response.Msg.GetFindings())
		if !strings.Contains(message, part) {
			return fmt.Errorf("account %s says %s", account, message)
		}
		return nil
	})
	return message, err
}

// limitNames returns the names of the constants in package limits.
func limitNames(t *testing.T) (all []string) {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), "../../internal/limits/limits.go", nil, 0)
	must.NoError(t, err)
	for _, declared := range file.Decls {
		if group, ok := declared.(*ast.GenDecl); ok && group.Tok == token.CONST {
			for _, spec := range group.Specs {
				all = append(all, spec.(*ast.ValueSpec).Names[0].Name)
			}
		}
	}
	return all
}

func resetPeakRSS(t *testing.T, pid int) {
	t.Helper()
	must.NoError(t, os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", pid), []byte("5"), 0))
}

// peakRSS returns the peak resident memory of a process, in bytes.
func peakRSS(t *testing.T, pid int) int {
	t.Helper()
	content, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	must.NoError(t, err)
	_, rest, _ := strings.Cut(string(content), "VmHWM:")
	var kilobytes int
	_, err = fmt.Sscan(rest, &kilobytes)
	must.NoError(t, err)
	return kilobytes << 10
}
