package publish

import (
	"context"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/fairlead/fairlead/images/internal/chart"
	"github.com/fairlead/fairlead/images/internal/dist"
	"github.com/fairlead/fairlead/images/internal/image"
	"github.com/fairlead/fairlead/internal/release"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/unreachable"
)

// fakeRegistry is an in-memory registry on loopback that records what it stores.
type fakeRegistry struct {
	prefix string
	mu     sync.Mutex
	// writes lists "content" for each blob or manifest, "signature" for each signature and "tag" for each tag.
	writes []string
}

// startRegistry starts a registry. If status returns a code for a request, the registry responds with that code.
func startRegistry(t *testing.T, status func(*http.Request) int) *fakeRegistry {
	t.Helper()
	f := &fakeRegistry{}
	store := registry.New(registry.Logger(log.New(io.Discard, "", 0)))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if status != nil && status(r) != 0 {
			w.Header().Set("WWW-Authenticate", `Basic realm="test"`)
			w.WriteHeader(status(r))
			_, _ = io.WriteString(w, `{"errors": [{"code": "DENIED", "message": "not allowed", "detail": {"a": 1}}]}`)
			return
		}
		switch {
		case r.Method == http.MethodPut && strings.HasSuffix(r.URL.Path, "/manifests/"+build.Tag()):
			f.record("tag")
		case r.Method == http.MethodPut:
			f.record("content")
		}
		store.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	f.prefix = server.Listener.Addr().String() + "/team"
	return f
}

func (f *fakeRegistry) record(write string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.writes = append(f.writes, write)
}

// takeWrites returns the kinds of writes since the last call, without consecutive duplicates.
func (f *fakeRegistry) takeWrites() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	writes := strings.Join(slices.Compact(f.writes), " ")
	f.writes = nil
	return writes
}

const build release.Build = "v1.2.3+0123456789ab"

type signerFunc func() error

func (f signerFunc) Sign(context.Context, string, bool) error { return f() }

// newClient returns a Registry that sends no credentials unless o has a keychain.
func newClient(t *testing.T, prefix string, o Options) *Registry {
	t.Helper()
	if o.Keychain == nil {
		o.Keychain = authn.NewMultiKeychain()
	}
	r, err := New(prefix, build, o)
	must.NoError(t, err)
	return r
}

// buildArtifacts returns the artifacts of a release in which every program has the content program.
func buildArtifacts(t *testing.T, prefix, revision, program string) []Artifact {
	t.Helper()
	r := &dist.Release{Dir: t.TempDir(), Build: build, Created: time.Unix(1_800_000_000, 0)}
	origin := image.Origin{Version: build.Tag(), Revision: revision, Created: r.Created}
	base, err := image.Base("amd64")
	must.NoError(t, err)
	for _, spec := range image.Specs() {
		content := map[string][]byte{image.PluginJar: []byte("jar")}
		for _, name := range spec.Programs {
			content[name] = []byte(program)
		}
		img, err := spec.Build(base, content, origin)
		must.NoError(t, err)
		index, err := spec.Index([]v1.Image{img}, origin)
		must.NoError(t, err)
		must.NoError(t, image.WriteLayout(r.ImageDir(spec.Name), index, build.Tag()))
	}
	packaged, err := chart.Package(os.DirFS("../../../"+chart.SourceDir), build, r.Created)
	must.NoError(t, err)
	must.NoError(t, os.WriteFile(filepath.Join(r.Dir, chart.FileName(build)), packaged, 0o644))
	all, err := Artifacts(r, prefix)
	must.NoError(t, err)
	return all
}

func push(t *testing.T, r *Registry, all []Artifact, signer Signer) error {
	return r.Push(t.Context(), all, signer, io.Discard, io.Discard)
}

func wantError(t *testing.T, err error, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if err == nil || !strings.Contains(err.Error(), part) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("got %v, want an error with %q and no secret", err, part)
		}
	}
}

func TestNew_RejectsInvalidRegistry(t *testing.T) {
	for value, want := range map[string]string{
		"": "REGISTRY is not set", "https://example.com": "omit the scheme", "me:hunter2@example.com": "credentials",
	} {
		_, err := New(value, build, Options{})
		wantError(t, err, "REGISTRY", want)
	}
}

func TestNew_AllowsPlainHTTPOnlyForLoopbackOrOnRequest(t *testing.T) {
	for value, want := range map[string]bool{
		"localhost/a": true, "localhost:5000": true, "127.0.0.2:5000/a": true,
		"10.0.0.1:5000": false, "127.0.0.1.example.com": false, "registry.example.com/a": false,
	} {
		if _, restricted := newClient(t, value, Options{}).transport.(httpsOnly); restricted == want {
			t.Errorf("%s: plain HTTP is allowed: %v, want %v", value, !restricted, want)
		}
		if _, restricted := newClient(t, value, Options{PlainHTTP: true}).transport.(httpsOnly); restricted {
			t.Errorf("%s: PLAIN_HTTP has no effect", value)
		}
	}
}

func TestCheck_ExplainsRegistryWithoutTLS(t *testing.T) {
	r := newClient(t, startRegistry(t, nil).prefix, Options{})
	r.options.PlainHTTP, r.transport = false, httpsOnly{r.transport} // As for a registry on a private network.
	wantError(t, r.Check(t.Context(), "abc"), "does not use TLS", "PLAIN_HTTP=1")
}

func TestCheck_ExplainsUntrustedCertificate(t *testing.T) {
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	err := newClient(t, server.Listener.Addr().String(), Options{}).Check(t.Context(), "abc")
	wantError(t, err, "cannot verify registry", "SSL_CERT_FILE")
}

func TestCheck_ExplainsUnreachableRegistry(t *testing.T) {
	host := unreachable.Address(t)
	wantError(t, newClient(t, host, Options{}).Check(t.Context(), "abc"), "cannot reach registry "+host, "refused")
}

func TestCheck_CoversEveryRepository(t *testing.T) {
	for _, repository := range Repositories() {
		for code, want := range map[int]string{
			http.StatusForbidden: "docker login", http.StatusNotFound: "create the repositories",
			http.StatusMethodNotAllowed: "writable",
		} {
			f := startRegistry(t, func(r *http.Request) int {
				if r.Method == http.MethodPost && strings.HasPrefix(r.URL.Path, "/v2/team/"+repository+"/") {
					return code
				}
				return 0
			})
			wantError(t, newClient(t, f.prefix, Options{}).Check(t.Context(), "abc"), f.prefix+"/"+repository, want)
			if writes := f.takeWrites(); writes != "" {
				t.Errorf("the check wrote %s", writes)
			}
		}
	}
}

func TestPush_UsesDockerCredentials(t *testing.T) {
	f := startRegistry(t, func(r *http.Request) int {
		if user, password, _ := r.BasicAuth(); user != "alice" || password != "hunter2" {
			return http.StatusUnauthorized
		}
		return 0
	})
	dir := t.TempDir()
	t.Setenv("HOME", dir)
	t.Setenv("DOCKER_CONFIG", dir)
	r := newClient(t, f.prefix, Options{Keychain: authn.DefaultKeychain})
	login := func(config string) {
		must.NoError(t, os.WriteFile(filepath.Join(dir, "config.json"), []byte(config), 0o600))
	}
	login(`{"auths": `)
	wantError(t, r.Check(t.Context(), "abc"), "cannot read the Docker credentials")
	login(`{"auths": {"` + r.host + `": {"username": "bob", "password": "hunter2"}}}`)
	wantError(t, r.Check(t.Context(), "abc"), "was denied: HTTP 401: not allowed; ", "docker login "+r.host)
	login(`{"auths": {"` + r.host + `": {"username": "alice", "password": "hunter2"}}}`)
	must.NoError(t, r.Check(t.Context(), "abc"))
	must.NoError(t, push(t, r, buildArtifacts(t, f.prefix, "abc", "program"), nil))
}

func TestPush_TagsLastAndIsIdempotent(t *testing.T) {
	f := startRegistry(t, nil)
	r, all := newClient(t, f.prefix, Options{}), buildArtifacts(t, f.prefix, "abc", "program")
	must.NoError(t, push(t, r, all, signerFunc(func() error { f.record("signature"); return nil })))
	if got, want := f.takeWrites(), strings.Repeat("content signature ", len(all))+"tag"; got != want {
		t.Errorf("got the writes %q, want %q", got, want)
	}
	must.NoError(t, r.Check(t.Context(), "abc"))
	var out strings.Builder
	must.NoError(t, r.Push(t.Context(), buildArtifacts(t, f.prefix, "abc", "program"), nil, &out, io.Discard))
	if writes := f.takeWrites(); writes != "" || strings.Count(out.String(), "Unchanged ") != len(all) {
		t.Errorf("the second push wrote %q and printed:\n%s", writes, &out)
	}
}

func TestPush_FailureSetsNoTag(t *testing.T) {
	var full atomic.Bool
	full.Store(true)
	f := startRegistry(t, func(r *http.Request) int {
		if full.Load() && r.Method == http.MethodPut && strings.Contains(r.URL.Path, ChartRepository) {
			return http.StatusRequestEntityTooLarge
		}
		return 0
	})
	r, all := newClient(t, f.prefix, Options{}), buildArtifacts(t, f.prefix, "abc", "program")
	wantError(t, push(t, r, all, nil), ChartRepository, "no tag was changed")
	full.Store(false)
	wantError(t, push(t, r, all, signerFunc(func() error { return errors.New("key is disabled") })), "key is disabled")
	if writes := f.takeWrites(); writes != "content" {
		t.Errorf("got the writes %q", writes)
	}
	must.NoError(t, push(t, r, all, nil))
	if writes := f.takeWrites(); writes != "content tag" {
		t.Errorf("the repeated push wrote %q", writes)
	}
}

func TestPush_MovesTagOnlyWithOverwrite(t *testing.T) {
	f := startRegistry(t, nil)
	r := newClient(t, f.prefix, Options{})
	must.NoError(t, push(t, r, buildArtifacts(t, f.prefix, "abc", "program"), nil))
	f.takeWrites()
	wantError(t, r.Check(t.Context(), "def"), `revision "abc"`, "OVERWRITE=1")
	changed := buildArtifacts(t, f.prefix, "abc", "program from another compiler")
	wantError(t, push(t, r, changed, nil), "already exists with different content", "OVERWRITE=1")
	if writes := f.takeWrites(); writes != "" {
		t.Errorf("the rejected push wrote %q", writes)
	}
	overwriting := newClient(t, f.prefix, Options{Overwrite: true})
	must.NoError(t, overwriting.Check(t.Context(), "def"))
	must.NoError(t, push(t, overwriting, changed, nil))
	must.NoError(t, push(t, r, changed, nil))
}

// Artifactory's virtual repositories can respond with 403 for a missing tag, but any registry does for a hidden one.
func TestPush_WritesUnreadableTagOnlyWithOverwrite(t *testing.T) {
	f := startRegistry(t, func(r *http.Request) int {
		if strings.Contains(r.URL.Path, "/manifests/") && r.Method != http.MethodPut {
			return http.StatusForbidden
		}
		return 0
	})
	r, overwriting := newClient(t, f.prefix, Options{}), newClient(t, f.prefix, Options{Overwrite: true})
	for _, revision := range []string{"first", "second"} {
		all := buildArtifacts(t, f.prefix, revision, "program")
		wantError(t, r.Check(t.Context(), revision), "cannot check whether", "HTTP 403", "OVERWRITE=1")
		wantError(t, push(t, r, all, nil), "cannot check whether")
		if writes := f.takeWrites(); writes != "" {
			t.Errorf("the rejected push wrote %q", writes)
		}
		must.NoError(t, overwriting.Check(t.Context(), revision))
		must.NoError(t, push(t, overwriting, all, nil))
		if writes := f.takeWrites(); writes != "content tag" {
			t.Errorf("the push wrote %q", writes)
		}
	}
}

func TestCheckKey_RejectsUnreadableKeyAndKeyContent(t *testing.T) {
	wantError(t, CheckKey(filepath.Join(t.TempDir(), "cosign.key")), "cannot read COSIGN_KEY", "no such file")
	wantError(t, CheckKey(t.TempDir()), "is a directory")
	wantError(t, CheckKey("-----BEGIN ENCRYPTED SIGSTORE PRIVATE KEY-----\nhunter2\n"), "env://")
	must.NoError(t, CheckKey("env://SIGNING_KEY"))
}
