package identity

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

// TestRemoteBridge_UsesMutualTLS makes the oldest Clouddriver call a bridge outside its pod over mutual TLS. It runs
// the end-to-end test, replaces and revokes certificates at run time, and checks that rejections are reported.
func TestRemoteBridge_UsesMutualTLS(t *testing.T) {
	r := &remoteFixture{t: t, certDir: t.TempDir(), cli: testenv.Program(t, testenv.CLIProgram),
		address: net.JoinHostPort(localAddress(t), strconv.Itoa(testenv.FreePort(t)))}
	externalCA, name := newAuthority(t, "Plugin CA"), "spiffe://spinnaker.example/plugin"
	externalCAFile := writeFile(t, t.TempDir(), "plugin-ca.crt", externalCA.pem())
	issued := make(chan error, 1)
	env := testenv.UpForTest(t, testenv.Options{
		Clouddriver: testenv.Versions()[0], Cluster: testenv.EmbeddedCluster,
		ConfigureBridge: func(config map[string]any) {
			host, _, _ := net.SplitHostPort(r.address)
			p := section(config, "plugin")
			delete(p, "secretFile")
			p["address"], p["mutualTLS"], p["tls"] = r.address, true, map[string]any{"names": []any{host},
				"clientCaFile": externalCAFile, "clientNames": []any{name}}
			r.admin, r.tokenFile = section(config, "admin")["address"].(string),
				section(config, "admin")["tokenFile"].(string)
		},
		Configure: func(config map[string]any) {
			plugin := section(config, "spinnaker", "extensibility", "plugins", "Fairlead.Bridge", "config")
			delete(plugin, "secretFile")
			plugin["bridge"] = "https://" + r.address
			for name, file := range map[string]string{"certificateFile": "tls.crt", "keyFile": "tls.key",
				"caFile": "ca.crt"} {
				plugin[name] = filepath.Join(r.certDir, file)
			}
			section(config, "management", "endpoint", "health")["show-details"] = "always"
			// The files appear only when the bridge is ready, so the plugin must wait for them.
			go func() {
				ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
				defer cancel()
				issued <- testenv.Wait(ctx, r.issueCertificate)
			}()
		},
	})
	must.NoError(t, <-issued)
	r.env = env
	kube, err := env.Kube(0)
	must.NoError(t, err)
	s := &scenario.Application{REST: env.REST(), Kube: kube, Account: env.Clusters[0].Account, App: "remote",
		Namespace: "shop-remote"}
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()
	must.NoError(t, s.EnsureNamespace(ctx))
	_, err = s.Deploy(ctx, s.Manifests(2, "one")...)
	must.NoError(t, err)
	_, _, err = s.AwaitViews(ctx, scenario.Running(2))
	must.NoError(t, err)
	must.NoError(t, s.ScaleDirectly(ctx, 3))
	_, _, err = s.AwaitViews(ctx, scenario.Running(3))
	must.NoError(t, err)

	good := r.readFiles()
	t.Run("a certificate from an untrusted CA is rejected", func(t *testing.T) {
		stranger, key := newAuthority(t, "Stranger CA"), ecKey(t)
		r.writeFiles(map[string][]byte{"tls.crt": stranger.sign(key, leaf{uri: "fairlead://plugin/000000000000"}),
			"tls.key": keyPEM(t, key)})
		r.awaitRejection(ctx, s, "was issued by an untrusted CA (CN=Stranger CA); add the CA to plugin.tls.clientCaFile, or give the plugin another certificate (create one with")
		r.writeFiles(good)
		r.awaitWorking(ctx, s)
	})
	t.Run("an external certificate is accepted unless expired or misnamed", func(t *testing.T) {
		key := ecKey(t)
		r.writeFiles(map[string][]byte{"tls.crt": externalCA.sign(key,
			leaf{uri: name, notBefore: time.Now().Add(-3 * time.Hour)}),
			"tls.key": keyPEM(t, key)})
		r.awaitRejection(ctx, s, "expired at")
		r.awaitRejection(ctx, s, "give the plugin another certificate (create one with \"fairlead plugin certificate\" and set certificateFile), or synchronize the clocks with NTP")
		r.writeFiles(map[string][]byte{"tls.crt": externalCA.sign(key, leaf{uri: name + "-of-somebody-else"})})
		r.awaitRejection(ctx, s, "matches plugin.tls.clientNames; add a name to that setting")
		r.writeFiles(map[string][]byte{"tls.crt": externalCA.sign(key, leaf{uri: name})})
		r.awaitWorking(ctx, s)
		r.writeFiles(good)
		r.awaitWorking(ctx, s)
	})
	t.Run("loaded certificates stay in use when the files are deleted", func(t *testing.T) {
		for name := range good {
			must.NoError(t, os.Remove(filepath.Join(r.certDir, name)))
		}
		must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
			if err := r.readDeployment(ctx, s); err != nil {
				t.Error(err)
			}
			log, err := os.ReadFile(env.Clouddriver.Log)
			want := "cannot read the certificates for the bridge at https://" + r.address +
				": java.nio.file.NoSuchFileException"
			if err == nil && !strings.Contains(string(log), want) {
				err = errors.New("nobody has noticed yet")
			}
			return err
		}))
		must.NoError(t, r.readDeployment(ctx, s))
		must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error { return r.checkHealth(ctx, "connected") }))
		r.writeFiles(good)
		r.awaitWorking(ctx, s)
	})
	t.Run("a CA that is not the bridges' is not trusted", func(t *testing.T) {
		r.writeFiles(map[string][]byte{"ca.crt": newAuthority(t, "Stranger CA").pem()})
		r.awaitRejection(ctx, s, "TLS handshake with the bridge at https://"+r.address+" failed")
		r.writeFiles(good)
		r.awaitWorking(ctx, s)
	})
	t.Run("revocation closes connections, and a new certificate needs no restart", func(t *testing.T) {
		admin, err := env.Bridges[0].AdminClient()
		must.NoError(t, err)
		tokens, err := admin.ListTokens(ctx, connect.NewRequest(&adminv1.ListTokensRequest{}))
		must.NoError(t, err)
		for _, token := range tokens.Msg.GetTokens() {
			if token.GetRole() == "plugin" {
				_, err := admin.RevokeToken(ctx, connect.NewRequest(&adminv1.RevokeTokenRequest{Id: token.GetId()}))
				must.NoError(t, err)
			}
		}
		must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error { return r.checkHealth(ctx, "was revoked") }))
		r.awaitRejection(ctx, s, "was revoked")
		must.NoError(t, r.issueCertificate(ctx))
		r.awaitWorking(ctx, s)
		must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error { return r.checkHealth(ctx, "connected") }))
	})
}

// remoteFixture is an environment whose plugin calls the bridge over the network.
type remoteFixture struct {
	t                         *testing.T
	env                       *testenv.Env
	address, admin, tokenFile string
	certDir, cli              string
}

// localAddress returns a non-loopback address of this machine. If there is none, it returns a loopback address, which
// plugin.mutualTLS treats the same way.
func localAddress(t *testing.T) string {
	t.Helper()
	addresses, err := net.InterfaceAddrs()
	must.NoError(t, err)
	for _, a := range addresses {
		if ip, ok := a.(*net.IPNet); ok && ip.IP.To4() != nil && !ip.IP.IsLoopback() && !ip.IP.IsLinkLocalUnicast() {
			return ip.IP.String()
		}
	}
	t.Log("this machine has no address but loopback")
	return "127.0.0.2"
}

// issueCertificate runs "fairlead plugin certificate".
func (r *remoteFixture) issueCertificate(ctx context.Context) error {
	out, err := exec.CommandContext(ctx, r.cli, "--bridge", "http://"+r.admin, "--token-file", r.tokenFile, "plugin",
		"certificate", "--dir", r.certDir).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

func (r *remoteFixture) readFiles() map[string][]byte {
	files := map[string][]byte{}
	for _, name := range []string{"tls.crt", "tls.key", "ca.crt"} {
		content, err := os.ReadFile(filepath.Join(r.certDir, name))
		must.NoError(r.t, err)
		files[name] = content
	}
	return files
}

func (r *remoteFixture) writeFiles(files map[string][]byte) {
	for name, content := range files {
		must.NoError(r.t, os.WriteFile(filepath.Join(r.certDir, name), content, 0o600))
	}
}

// readDeployment reads the Deployment from the cluster through the bridge and the agent.
func (r *remoteFixture) readDeployment(ctx context.Context, s *scenario.Application) error {
	return s.REST.Get(ctx, "/manifests/"+s.Account+"/"+s.Namespace+"/deployment%20"+s.App+"-web", nil)
}

func (r *remoteFixture) awaitWorking(ctx context.Context, s *scenario.Application) {
	r.t.Helper()
	must.NoError(r.t, testenv.Wait(ctx, func(ctx context.Context) error { return r.readDeployment(ctx, s) }))
}

// awaitRejection waits until a read fails and Clouddriver logs the reason.
func (r *remoteFixture) awaitRejection(ctx context.Context, s *scenario.Application, reason string) {
	r.t.Helper()
	info, err := os.Stat(r.env.Clouddriver.Log)
	must.NoError(r.t, err)
	must.NoError(r.t, testenv.Wait(ctx, func(ctx context.Context) error {
		if r.readDeployment(ctx, s) == nil {
			return errors.New("a command went well")
		}
		log, err := os.ReadFile(r.env.Clouddriver.Log)
		if err == nil && !strings.Contains(string(log[info.Size():]), reason) {
			err = fmt.Errorf("the log does not say %q", reason)
		}
		return err
	}))
}

// checkHealth returns an error unless the bridge status in Clouddriver's health endpoint contains want.
func (r *remoteFixture) checkHealth(ctx context.Context, want string) error {
	var health struct {
		Components map[string]struct{ Details struct{ Bridge string } }
	}
	if err := r.env.REST().Get(ctx, "/health", &health); err != nil {
		return err
	}
	if output := health.Components["fairlead"].Details.Bridge; !strings.Contains(output, want) {
		return fmt.Errorf("bridge: %q, want %q", output, want)
	}
	return nil
}
