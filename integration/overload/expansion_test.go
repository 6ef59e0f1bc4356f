package overload

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/internal/testing/largeyaml"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

const (
	// memoryCapFlag makes the kernel deny memory beyond 1 GiB. That includes memory that the process has released.
	memoryCapFlag    = "--data=1073741824"
	expansionMessage = "expand the input by more than 16 MiB"
)

func checkRejection(t *testing.T, message string, want ...string) {
	t.Helper()
	for _, part := range want {
		if !strings.Contains(message, part) || strings.Contains(message, largeyaml.Secret) {
			t.Errorf("got %.500q, want %q and no secret", message, part)
		}
	}
}

func TestExpansion_BridgeSurvivesUnderMemoryCap(t *testing.T) {
	p := &fixture{Env: testenv.UpForTest(t, testenv.Options{
		Clouddriver: testenv.NoClouddriver, Cluster: testenv.EmbeddedCluster, MemoryLimits: memoryLimits,
	})}
	ctx := must.Context(t, 8*time.Minute)
	var err error
	p.admin, err = p.Bridges[0].AdminClient()
	must.NoError(t, err)
	pids := map[string]int{testenv.BridgeProgram: p.Bridges[0].PID, testenv.AgentProgram: p.Agents[0].PID}
	for _, pid := range pids {
		must.NoError(t, exec.CommandContext(ctx, "prlimit", memoryCapFlag, fmt.Sprint("--pid=", pid)).Run())
	}

	account := p.Clusters[0].Account
	apply := []string{"apply", "-o", "json", "-f", "-"}
	aliases := largeyaml.Aliases(5000)
	for _, c := range []struct {
		arguments   []string
		stdin, want string
	}{
		{apply, aliases, expansionMessage},
		{apply, strings.Repeat(largeyaml.Aliases(70)+"---\n", 50), expansionMessage},
		{apply, largeyaml.Merges(9), "more than 500000 values"},
		{apply, largeyaml.Dense(10 * limits.ManifestValues), "more than 1000000 values"},
		{apply, `{"a":[` + strings.Repeat(`{"":0},`, 2e6) + "0]}", "more than 500000 values"},
		{[]string{"patch", "configmap", "large", "--patch", aliases}, "", expansionMessage},
	} {
		message, err := p.runCommand(ctx, account, c.arguments, []byte(c.stdin))
		must.NoError(t, err)
		checkRejection(t, message, c.want)
	}

	definition := fmt.Sprintf(`{"name":"given","type":"kubernetes","kubeconfigContents":%q}`, aliases)
	message, err := p.postAdmin(ctx, "/v1/accounts", strings.NewReader(definition))
	must.NoError(t, err)
	checkRejection(t, message, "kubeconfig", expansionMessage)

	entries := `{"scope":{"entries":[` + strings.Repeat("{},", 8e6) + "{}]}}"
	message, err = p.postAdmin(ctx, "/fairlead.admin.v1.AdminService/PlanMigration", strings.NewReader(entries))
	must.NoError(t, err)
	checkRejection(t, message, "too many elements")

	// Each of these manifests has the largest tree that the reader builds.
	dense := []byte("[" + strings.Repeat("0,", limits.ConfigurationValues-10) + "]")
	var group errgroup.Group
	for range 5 {
		group.Go(func() error {
			message, err := p.runCommand(ctx, account, apply, dense)
			checkRejection(t, message, "more than 500000 values")
			return err
		})
	}
	must.NoError(t, group.Wait())

	message, err = p.runCommand(ctx, account, []string{"create", "-o", "json", "-f", "-"}, []byte(largeyaml.Aliases(2)))
	must.NoError(t, err)
	if !strings.Contains(message, `"stdout"`) {
		t.Errorf("a manifest with ordinary aliases was not created: %.500q", message)
	}
	must.NoError(t, p.readService(ctx))
	for program, pid := range pids {
		peak := peakRSS(t, pid)
		t.Logf("%s: at most %d MiB", program, peak>>20)
		if peak > memoryLimits[program] {
			t.Errorf("%s exceeded its limit of %d MiB", program, memoryLimits[program]>>20)
		}
	}
}

func TestExpansion_ProgramsRejectFilesUnderMemoryCap(t *testing.T) {
	directory := t.TempDir()
	write := func(name, content string) string {
		file := filepath.Join(directory, name)
		must.NoError(t, os.WriteFile(file, []byte(content), 0o600))
		return file
	}
	messages := map[string]string{
		write("aliases.yml", largeyaml.Aliases(5000)): expansionMessage,
		write("dense.yml", largeyaml.Dense(7e6)):      "more than 1000000 values",
		"/dev/zero":                                   "the limit of",
	}
	bridge := httptest.NewServer(http.NotFoundHandler())
	defer bridge.Close()
	bridgeFlags := "--bridge " + bridge.URL + " --token-file " + write("token", "token")

	for name, lines := range map[string][]string{
		testenv.BridgeProgram: {"--config FILE"},
		testenv.AgentProgram:  {"--config FILE"},
		testenv.CLIProgram: {
			"kubectl prod " + bridgeFlags + " -- apply -f FILE",
			"agent join --account prod --values FILE " + bridgeFlags,
			"account add --file - " + bridgeFlags,
			"status --kubeconfig FILE",
		},
	} {
		program := testenv.Program(t, name)
		for _, line := range lines {
			for file, want := range messages {
				arguments := strings.Fields(strings.ReplaceAll(line, "FILE", file))
				checkRejection(t, name+" "+line+": "+runWithMemoryCap(t, program, arguments, file), want)
			}
		}
	}
}

// runWithMemoryCap returns the output of a program that must fail.
func runWithMemoryCap(t *testing.T, program string, arguments []string, stdinFile string) string {
	t.Helper()
	stdin, err := os.Open(stdinFile)
	must.NoError(t, err)
	defer stdin.Close()

	command := exec.CommandContext(must.Context(t, time.Minute), "prlimit", memoryCapFlag, program)
	command.Args = append(command.Args, arguments...)
	command.Env = []string{"HOME=" + t.TempDir()}
	command.Stdin = stdin
	output, err := command.CombinedOutput()
	if err == nil {
		t.Errorf("%v succeeded", command)
	}
	return string(bytes.TrimSpace(output))
}
