package robustness

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"k8s.io/client-go/util/cert"
	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// nginxMain is the part of nginx.conf that the manual omits. It keeps all files in the prefix directory.
const nginxMain = `daemon off;
master_process off;
pid nginx.pid;
error_log stderr warn;
events {}
http {
  access_log off;
  client_body_temp_path tmp;
  proxy_temp_path tmp;
  fastcgi_temp_path tmp;
  scgi_temp_path tmp;
  uwsgi_temp_path tmp;
%s
}
`

// nginxRecipe returns the configuration from the manual, with the addresses of two bridges.
func nginxRecipe(t *testing.T, first, second testenv.Bridge) string {
	t.Helper()
	page, err := os.ReadFile("../../docs/reference/access.md")
	must.NoError(t, err)
	recipe := regexp.MustCompile(`(?m)^    upstream bridges \{\n(?:    .*\n)+`).FindString(string(page))
	recipe = replaceOnce(t, recipe, "10.0.0.11:9091", first.Agents)
	return replaceOnce(t, recipe, "10.0.0.12:9091", second.Agents)
}

func replaceOnce(t *testing.T, text, old, replacement string) string {
	t.Helper()
	if n := strings.Count(text, old); n != 1 {
		t.Fatalf("found %q %d times, want once, in:\n%s", old, n, text)
	}
	return strings.Replace(text, old, replacement, 1)
}

// connectThroughNginx runs nginx on loopback until the test ends, and configures the first agent to use it after its
// next restart.
func connectThroughNginx(t *testing.T, program string, env *testenv.Env, recipe string) {
	t.Helper()
	dir, address := t.TempDir(), fmt.Sprintf("127.0.0.1:%d", testenv.FreePort(t))
	certificate, key, err := cert.GenerateSelfSignedCertKey("127.0.0.1", nil, nil)
	must.NoError(t, err)
	for name, content := range map[string][]byte{
		"tls.crt":    certificate,
		"tls.key":    key,
		"nginx.conf": fmt.Appendf(nil, nginxMain, replaceOnce(t, recipe, "listen 443", "listen "+address)),
	} {
		must.NoError(t, os.WriteFile(filepath.Join(dir, name), content, 0o600))
	}
	nginx := exec.Command(program, "-p", dir, "-c", "nginx.conf", "-e", "stderr")
	if os.Getuid() == 0 {
		// As root, nginx looks up the group "nobody", which Debian does not have.
		nginx.Args = append(nginx.Args, "-g", "user root;")
	}
	nginx.Stderr = t.Output()
	nginx.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	must.NoError(t, nginx.Start())
	t.Cleanup(func() {
		must.NoError(t, nginx.Process.Kill())
		_ = nginx.Wait() // The error reports the signal.
	})
	must.NoError(t, testenv.Wait(must.Context(t, time.Minute), func(ctx context.Context) error {
		conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", address)
		if err != nil {
			return err
		}
		return conn.Close()
	}))

	content, err := os.ReadFile(env.Agents[0].Config)
	must.NoError(t, err)
	var config map[string]any
	must.NoError(t, yaml.Unmarshal(content, &config))
	clouddriver := config["clouddriver"].(map[string]any)
	clouddriver["grpc"] = address
	tls := clouddriver["tls"].(map[string]any)
	tls["proxied"], tls["cacertFile"] = true, filepath.Join(dir, "tls.crt")
	content, err = yaml.Marshal(config)
	must.NoError(t, err)
	must.NoError(t, os.WriteFile(env.Agents[0].Config, content, 0o600))
}
