package identity_test

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"errors"
	"fmt"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/fairlead/fairlead/agent/internal/identity"
	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// client-go keeps its API server connections open for the life of the process.
func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("net/http/internal/http2.(*ClientConn).readLoop"))
}

// signCSR issues a certificate as a bridge would.
func signCSR(t *testing.T, request []byte) [][]byte {
	t.Helper()
	csr, err := x509.ParseCertificateRequest(request)
	if err != nil {
		t.Fatal(err)
	}
	if err := csr.CheckSignature(); err != nil {
		t.Fatal(err)
	}
	ca, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: time.Now().Add(-time.Hour),
		NotAfter: time.Now().Add(23 * time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, csr.PublicKey, ca)
	if err != nil {
		t.Fatal(err)
	}
	return [][]byte{der}
}

func TestCredential_SchedulesRenewalByDuration(t *testing.T) {
	ctx := t.Context()
	c := identity.NewCredential(nil, "agent")
	if cert, due := c.Certificate(time.Now()); cert != nil || !due || c.IsPersistent() {
		t.Error("a new credential is not empty")
	}
	request, previous, err := c.CreateCSR(ctx)
	if err != nil || previous != nil {
		t.Fatal(previous, err)
	}
	now := time.Now()
	if err := c.SetCertificate(ctx, now, "flt_one", signCSR(t, request), 24*time.Hour, 16*time.Hour); err != nil {
		t.Fatal(err)
	}
	for after, want := range map[time.Duration][2]bool{time.Hour: {true, false}, 17 * time.Hour: {true, true},
		25 * time.Hour: {false, true}} {
		cert, due := c.Certificate(now.Add(after))
		if (cert != nil) != want[0] || due != want[1] {
			t.Errorf("after %s: %v, %v", after, cert != nil, due)
		}
	}
	if !c.RenewAt().Equal(now.Add(16 * time.Hour)) {
		t.Errorf("due at %s", c.RenewAt())
	}
	// The next request uses the same key and includes the previous certificate.
	nextRequest, previous, err := c.CreateCSR(ctx)
	if err != nil || previous == nil {
		t.Fatal(err)
	}
	if err := c.SetCertificate(ctx, now, "flt_one", signCSR(t, nextRequest), time.Hour, time.Hour); err != nil {
		t.Error(err)
	}
	other := identity.NewCredential(nil, "other")
	foreignRequest, _, _ := other.CreateCSR(ctx)
	if err := c.SetCertificate(ctx, now, "flt_one", signCSR(t, foreignRequest), time.Hour, time.Hour); err == nil ||
		!strings.Contains(err.Error(), "does not match the agent's private key") {
		t.Errorf("another's certificate: %v", err)
	}
	if err := c.SetCertificate(ctx, now, "flt_one", nil, time.Hour, time.Hour); err == nil {
		t.Error("an empty chain was accepted")
	}
	c.DropCertificate()
	if cert, due := c.Certificate(now); cert != nil || !due {
		t.Error("the certificate was not dropped")
	}
}

func TestFileStore_PersistsCertificate(t *testing.T) {
	ctx := t.Context()
	file := filepath.Join(t.TempDir(), "certificate.pem")
	// Replicas that start together agree on one key.
	requests := make([][]byte, 8)
	var group sync.WaitGroup
	for i := range requests {
		group.Go(func() {
			var err error
			if requests[i], _, err = identity.NewCredential(identity.FileStore(file), "agent").
				CreateCSR(ctx); err != nil {
				t.Error(err)
			}
		})
	}
	group.Wait()
	key := func(request []byte) []byte {
		r, err := x509.ParseCertificateRequest(request)
		if err != nil {
			t.Fatal(err)
		}
		return r.RawSubjectPublicKeyInfo
	}
	for _, r := range requests {
		if !bytes.Equal(key(r), key(requests[0])) {
			t.Fatal("they have different keys")
		}
	}
	c := identity.NewCredential(identity.FileStore(file), "agent")
	request, _, err := c.CreateCSR(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if err := c.SetCertificate(ctx, time.Now(), "flt_one", signCSR(t, request), 24*time.Hour,
		16*time.Hour); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(file); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("mode %v, %v", info.Mode(), err)
	}
	next := identity.NewCredential(identity.FileStore(file), "agent")
	if err := next.Load(ctx); err != nil {
		t.Fatal(err)
	}
	cert, due := next.Certificate(time.Now())
	if cert == nil || due || !next.IsPersistent() {
		t.Errorf("after a restart: %v, due %v", cert, due)
	}
	if !next.MatchesToken("flt_one") || next.MatchesToken("flt_two") {
		t.Error("the token hash was not restored")
	}
	if leftovers, err := filepath.Glob(filepath.Join(filepath.Dir(file), ".fairlead-*")); err != nil ||
		len(leftovers) > 0 {
		t.Errorf("left behind: %v, %v", leftovers, err)
	}
	for want, prepare := range map[string]func(){
		"the file is readable by all users (mode 0644); restrict access with chmod 0600": func() { _ = os.Chmod(file, 0o644) },
		"no PEM private key found": func() {
			_ = os.WriteFile(file, []byte("x"), 0o600)
			_ = os.Chmod(file, 0o600)
		},
	} {
		prepare()
		if err := identity.NewCredential(identity.FileStore(file), "agent").Load(ctx); err == nil ||
			!strings.Contains(err.Error(), want) ||
			!strings.Contains(err.Error(), "clouddriver.auth.certificateFile "+file) {
			t.Errorf("%v, want %q", err, want)
		}
		_ = os.Chmod(file, 0o600)
	}
	if _, _, err := identity.NewCredential(identity.FileStore("/nowhere/x.pem"), "agent").CreateCSR(ctx); err == nil {
		t.Error("an unwritable store returned no error")
	}
}

func TestCommand_CachesTokenAndRedactsErrors(t *testing.T) {
	dir := t.TempDir()
	script := func(name, text string) string {
		file := filepath.Join(dir, name)
		if err := os.WriteFile(file, []byte("#!/bin/sh\n"+text+"\n"), 0o700); err != nil {
			t.Fatal(err)
		}
		return file
	}
	ctx := t.Context()
	count := script("count", fmt.Sprintf("echo x >>%s/calls; printf 'token-%%s\\n' $(wc -l <%s/calls)", dir, dir))
	c := &identity.TokenCommand{Path: count}
	for _, want := range []string{"token-1", "token-1"} {
		if token, err := c.Token(ctx); err != nil || token != want {
			t.Errorf("%q, %v", token, err)
		}
	}
	c.Invalidate()
	if token, err := c.Token(ctx); err != nil || token != "token-2" {
		t.Errorf("after Invalidate: %q, %v", token, err)
	}
	json := &identity.TokenCommand{Path: script("json", `echo "{\"token\": \"$1\"}"`), Args: []string{"from-json"},
		RequireJSON: true}
	if token, err := json.Token(ctx); err != nil || token != "from-json" {
		t.Errorf("%q, %v", token, err)
	}
	for want, c := range map[string]*identity.TokenCommand{
		"exit status 3: cannot log in":                     {Path: script("fails", "echo hunter2; echo cannot log in >&2; exit 3")},
		"the output contains no token":                     {Path: script("silent", "true")},
		"the output contains other text besides the token": {Path: script("chatty", "echo your token is hunter2")},
		"the output contains other text besides the token;": {Path: script("long", fmt.Sprintf("head -c %d /dev/zero | tr '\\0' x",
			10*limits.TokenBytes))},
		"the output is not a JSON object": {Path: script("raw", "echo hunter2"), RequireJSON: true},
		"no such file":                    {Path: filepath.Join(dir, "absent")},
	} {
		token, err := c.Token(ctx)
		if err == nil || token != "" || !strings.Contains(err.Error(), want) ||
			!strings.Contains(err.Error(), "clouddriver.auth.tokenCommand") ||
			strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q, %v, want %q", token, err, want)
		}
	}
	stopped, cancel := context.WithCancel(ctx)
	cancel()
	if _, err := (&identity.TokenCommand{Path: count}).Token(stopped); err == nil || errors.Is(err, os.ErrNotExist) {
		t.Errorf("with a context that has ended: %v", err)
	}
}

func TestCredential_AdoptsKeyOfEnrolledReplica(t *testing.T) {
	ctx, store := t.Context(), identity.FileStore(filepath.Join(t.TempDir(), "certificate.pem"))
	first, second := identity.NewCredential(store, "first"), identity.NewCredential(store, "second")
	request, _, err := first.CreateCSR(ctx)
	must.NoError(t, err)
	must.NoError(t, os.Remove(string(store)))
	must.NoError(t, second.Load(ctx))
	chain := signCSR(t, request)
	must.NoError(t, first.SetCertificate(ctx, time.Now(), "flt_one", chain, 24*time.Hour, 16*time.Hour))
	if _, previous, err := second.CreateCSR(ctx); err != nil || !bytes.Equal(previous, chain[0]) {
		t.Errorf("the second replica kept a key that cannot enroll: %v", err)
	}
}

func TestCredential_FallbackKeepsKeyOfNewerPod(t *testing.T) {
	ctx := t.Context()
	store := identity.FileStore(filepath.Join(t.TempDir(), "identity.pem"))
	createCertificate := func(c *identity.Credential) [][]byte {
		request, _, err := c.CreateCSR(ctx)
		must.NoError(t, err)
		return signCSR(t, request)
	}
	expectStored := func(chain [][]byte) {
		t.Helper()
		restarted := identity.NewCredential(store, "restarted")
		must.NoError(t, restarted.Load(ctx))
		if stored, _ := restarted.Certificate(time.Now()); !bytes.Equal(stored.Certificate[0], chain[0]) {
			t.Error("a restarted pod has another certificate")
		}
	}
	older := identity.NewCredential(store, "older")
	must.NoError(t, older.SetCertificate(ctx, time.Now(), "flt_one", createCertificate(older), time.Hour, time.Hour))

	renewed := createCertificate(older)
	must.NoError(t, older.SetFallbackCertificate(ctx, time.Now(), "flt_bad", renewed, time.Hour, time.Hour))
	expectStored(renewed)

	must.NoError(t, os.Remove(string(store)))
	newer := identity.NewCredential(store, "newer")
	joined := createCertificate(newer)
	must.NoError(t, newer.SetCertificate(ctx, time.Now(), "flt_two", joined, time.Hour, time.Hour))
	must.NoError(t, older.SetFallbackCertificate(ctx, time.Now(), "flt_two", renewed, time.Hour, time.Hour))
	expectStored(joined)
}
