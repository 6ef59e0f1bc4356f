package identity

import (
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"io"
	"math/big"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// secretServer is an API server with at most one Secret.
type secretServer struct {
	url string

	mu             sync.Mutex
	secret         *corev1.Secret
	isCreateDenied bool
}

func newSecretServer(t *testing.T, secret *corev1.Secret) *secretServer {
	s := &secretServer{secret: secret}
	server := httptest.NewServer(s)
	t.Cleanup(server.Close)
	s.url = server.URL
	return s
}

func (s *secretServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.Method == http.MethodPost && s.isCreateDenied {
		w.WriteHeader(http.StatusForbidden)
		return
	}
	if r.Method != http.MethodGet {
		body, _ := io.ReadAll(r.Body)
		s.secret = &corev1.Secret{}
		_ = json.Unmarshal(body, s.secret)
	}
	if s.secret == nil {
		w.WriteHeader(http.StatusNotFound)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(s.secret)
}

// deleteSecret deletes the Secret, and returns it. The result is nil if there was none.
func (s *secretServer) deleteSecret() *corev1.Secret {
	s.mu.Lock()
	defer s.mu.Unlock()
	deleted := s.secret
	s.secret = nil
	return deleted
}

// startPod returns the credential of a new pod, which has loaded or stored its key.
func (s *secretServer) startPod(t *testing.T) *Credential {
	config := &rest.Config{Host: s.url, QPS: -1, ContentConfig: rest.ContentConfig{ContentType: "application/json"}}
	store, err := NewSecretStore(config, "fairlead", "identity")
	must.NoError(t, err)
	c := NewCredential(store, "agent")
	must.NoError(t, c.Load(t.Context()))
	return c
}

func (s *secretServer) startEnrolledPod(t *testing.T) *Credential {
	c := s.startPod(t)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: time.Now(),
		NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, c.key.Public(), c.key)
	must.NoError(t, err)
	must.NoError(t, c.SetCertificate(t.Context(), time.Now(), "token", [][]byte{der}, time.Hour, time.Hour))
	return c
}

func TestRepairStore_RecreatesDeletedSecret(t *testing.T) {
	server := newSecretServer(t, &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "identity",
		Labels: map[string]string{"fairlead.io/agent-name": "a"}}})
	c := server.startEnrolledPod(t)
	want := server.deleteSecret()

	if repaired, err := c.RepairStore(t.Context()); !repaired || err != nil {
		t.Fatalf("got %t and %v", repaired, err)
	}
	got := server.deleteSecret()
	if string(got.Data[secretDataKey]) != string(want.Data[secretDataKey]) {
		t.Error("the new Secret has another identity")
	}
	if got.Labels["fairlead.io/agent-name"] != "a" {
		t.Errorf("an uninstall by label would miss the new Secret, which has the labels %v", got.Labels)
	}
}

func TestRepairStore_ReportsSecretThatItCannotRecreate(t *testing.T) {
	for want, test := range map[string]struct {
		data           map[string][]byte
		isCreateDenied bool
	}{
		"kubectl -n fairlead create secret generic identity": {isCreateDenied: true},
		"also held other data":                               {data: map[string][]byte{"token": []byte("t")}},
	} {
		server := newSecretServer(t, &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "identity"}, Data: test.data})
		server.isCreateDenied = test.isCreateDenied
		c := server.startEnrolledPod(t)
		server.deleteSecret()

		for range 2 {
			_, err := c.RepairStore(t.Context())
			if reasoncode.FromError(err) != reasoncode.Missing || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		}
		if server.deleteSecret() != nil {
			t.Errorf("%s: the Secret was created", want)
		}
	}
}

func TestRepairStore_KeepsKeyOfAnotherPod(t *testing.T) {
	for want, startOtherPod := range map[string]func(*secretServer, *testing.T) *Credential{
		"keep the stored key, and restart this agent": (*secretServer).startEnrolledPod,
		"has no certificate":                          (*secretServer).startPod,
	} {
		server := newSecretServer(t, nil)
		c := server.startEnrolledPod(t)
		server.deleteSecret()
		otherKey, err := encodeKey(startOtherPod(server, t).key)
		must.NoError(t, err)

		_, err = c.RepairStore(t.Context())
		if reasoncode.FromError(err) != reasoncode.Mismatch || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
		if !strings.HasPrefix(string(server.deleteSecret().Data[secretDataKey]), string(otherKey)) {
			t.Errorf("%s: the other key was overwritten", want)
		}
	}
}
