package cachereads

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/integration/internal/matrix"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

const (
	keyStorePassword = "changeit"
	// alarmPeriod is longer than the four attempts after which a probe fails.
	alarmPeriod = 45 * time.Second
)

func TestProbes_FollowClouddriversConfiguration(t *testing.T) {
	for _, version := range matrix.Select(t, testenv.AvailableVersions(t)) {
		t.Run(version, func(t *testing.T) {
			f := start(t, version)
			dir := f.stopClouddriver(t)
			keyStore := createKeyStore(t)
			mutualTLS := append(storeSettings("server.ssl", keyStore), "--server.ssl.client-auth=need")

			t.Run("read-only service without a client certificate", func(t *testing.T) {
				f.runClouddriver(t, dir, append(mutualTLS, "--spring.profiles.active=ro")...)
				f.awaitSkipped(t, "clouddriver-requests", "reject the plugin's request")
				defer f.script("UNLOCK TABLES")(t)
				f.script("LOCK TABLES tasks WRITE")(t)
				f.expectNoAlarm(t)
			})
			t.Run("slow shutdown with mutual TLS and a context path", func(t *testing.T) {
				settings := slices.Concat(mutualTLS, storeSettings("ok-http-client", keyStore))
				clouddriver := f.runClouddriver(t, dir, append(settings, "--server.servlet.context-path=/clouddriver")...)
				f.awaitPassedChecks(t)
				defer f.script("UNLOCK TABLES")(t)
				f.script("LOCK TABLES tasks WRITE")(t) // A stopping Clouddriver waits for this table.
				must.NoError(t, clouddriver.Signal(syscall.SIGTERM))
				f.expectNoAlarm(t)
			})
			t.Run("server errors", func(t *testing.T) {
				// No response fits. Older releases have one limit for requests and responses.
				f.runClouddriver(t, dir, "--server.tomcat.max-http-response-header-size=170B",
					"--server.max-http-header-size=170B")
				f.awaitProblem(t, "does not serve requests")
			})
		})
	}
}

// stopClouddriver returns the directory of the stopped Clouddriver.
func (f *fixture) stopClouddriver(t *testing.T) string {
	must.NoError(t, f.env.Stop(must.Context(t, stepTimeout), "clouddriver", 0, true))
	return filepath.Join(filepath.Dir(f.env.Clouddriver.Log), "..", "clouddriver")
}

// runClouddriver starts Clouddriver directly, because testenv would wait for a plain HTTP response.
func (f *fixture) runClouddriver(t *testing.T, dir string, settings ...string) *os.Process {
	clouddriver, err := testenv.FindClouddriver(t.Context(), f.env.Clouddriver.Version, t.Output())
	must.NoError(t, err)
	command := exec.CommandContext(t.Context(), clouddriver.Java, append([]string{"@../java.args"}, settings...)...)
	command.Dir = filepath.Join(dir, "work")
	command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	var log bytes.Buffer
	command.Stdout = &log
	must.NoError(t, command.Start())
	t.Cleanup(func() {
		_ = command.Wait() // The end of the test has killed the process.
		if t.Failed() {
			t.Logf("Clouddriver's log ends with:\n%s", log.Bytes()[max(0, log.Len()-8000):])
		}
	})
	return command.Process
}

// createKeyStore returns a file with a key and its trusted certificate, which does not name Clouddriver's address.
func createKeyStore(t *testing.T) string {
	file := filepath.Join(t.TempDir(), "spinnaker.p12")
	for _, arguments := range [][]string{
		{"-genkeypair", "-keyalg", "RSA", "-dname", "CN=spinnaker"},
		{"-exportcert", "-file", file + ".crt"},
		{"-importcert", "-file", file + ".crt", "-alias", "trusted", "-noprompt"},
	} {
		arguments = append(arguments, "-keystore", file, "-storepass", keyStorePassword)
		if output, err := exec.CommandContext(t.Context(), "keytool", arguments...).CombinedOutput(); err != nil {
			t.Fatalf("keytool: %v: %s", err, output)
		}
	}
	return file
}

func storeSettings(prefix, keyStore string) (settings []string) {
	for _, store := range []string{"key-store", "trust-store"} {
		name := "--" + prefix + "." + store
		settings = append(settings, name+"="+keyStore, name+"-type=PKCS12", name+"-password="+keyStorePassword)
	}
	return settings
}

func (f *fixture) awaitSkipped(t *testing.T, check, want string) {
	must.NoError(t, testenv.Wait(must.Context(t, stepTimeout), func(ctx context.Context) error {
		text, err := scenario.AwaitFinding(ctx, f.env, check, "skipped")
		if err == nil && !strings.Contains(text, want) {
			return fmt.Errorf("%s is skipped with %q, want %q", check, text, want)
		}
		return err
	}))
}

// expectNoAlarm fails if the bridge blames the task repository or the web server within alarmPeriod.
func (f *fixture) expectNoAlarm(t *testing.T) {
	admin, err := f.env.Bridges[0].AdminClient()
	must.NoError(t, err)
	for end := time.Now().Add(alarmPeriod); time.Now().Before(end); time.Sleep(time.Second) {
		status, err := admin.GetStatus(must.Context(t, stepTimeout), connect.NewRequest(&adminv1.GetStatusRequest{}))
		must.NoError(t, err)
		problems := strings.Join(status.Msg.GetProblems(), "\n")
		if strings.Contains(problems, "cannot store tasks") || strings.Contains(problems, "does not serve requests") {
			t.Fatalf("got the problems %q", problems)
		}
	}
}
