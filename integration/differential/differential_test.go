package differential

import (
	"crypto/tls"
	"encoding/json"
	"flag"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	admissionv1 "k8s.io/api/admission/v1"
	registrationv1 "k8s.io/api/admissionregistration/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/cert"

	"github.com/fairlead/fairlead/agent/deploy"
	"github.com/fairlead/fairlead/internal/safeyaml"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/seed"
	"github.com/fairlead/fairlead/testenv"
)

const (
	defaultPipelines = 200
	// webhookDelay is the delay in a namespace with slowWebhookLabel.
	webhookDelay = 2 * time.Second
)

// Each seed runs up to six pods, and a node holds 110.
var maxConcurrentSeeds = flag.Int("concurrent-cases", 16, "how many seeds run at the same time")

func TestPipelines_MatchTheBuiltInAccount(t *testing.T) {
	if *maxConcurrentSeeds < 1 {
		t.Fatalf("-concurrent-cases is %d: set it to at least 1", *maxConcurrentSeeds)
	}
	seeds := longPipelinesFirst(seed.Consecutive(t, defaultPipelines))
	s := newSuite(t, startEnvironment(t))
	s.limitAgentToDefaultRole(t)
	s.installSlowWebhook(t)
	s.compareAll(t, seeds, *maxConcurrentSeeds)
}

// longPipelinesFirst orders seeds so that no long pipeline runs alone at the end.
func longPipelinesFirst(seeds []uint64) []uint64 {
	var long, short []uint64
	for _, n := range seeds {
		if generate(n, target{}).isLong {
			long = append(long, n)
		} else {
			short = append(short, n)
		}
	}
	return append(long, short...)
}

func startEnvironment(t *testing.T) *testenv.Env {
	t.Helper()
	return testenv.UpWithNode(t, testenv.Options{
		Stock: true, Orca: true, Fiat: true,
		Configure: func(config object) {
			for _, account := range config["kubernetes"].(object)["accounts"].([]any) {
				delete(account.(object), "namespaces")
				// No stage reads the cache, and a caching cycle runs kubectl for every namespace.
				account.(object)["cacheThreads"] = 0
			}
		},
	})
}

// limitAgentToDefaultRole replaces the agent's cluster-admin binding with the role that "agent join" grants.
func (s *suite) limitAgentToDefaultRole(t *testing.T) {
	t.Helper()
	manifests, err := deploy.Manifests.ReadFile("kustomize/components/rbac-deploy/rbac.yaml")
	must.NoError(t, err)
	roleManifest, _, _ := strings.Cut(string(manifests), "\n---\n")
	role := &rbacv1.ClusterRole{}
	must.NoError(t, safeyaml.UnmarshalObject([]byte(roleManifest), role))
	_, err = s.kube.RbacV1().ClusterRoles().Create(t.Context(), role, metav1.CreateOptions{})
	must.NoError(t, err)

	bindings := s.kube.RbacV1().ClusterRoleBindings()
	admin, err := bindings.Get(t.Context(), s.env.Clusters[0].Namespace+"-fairlead-agent", metav1.GetOptions{})
	must.NoError(t, err)
	_, err = bindings.Create(t.Context(), &rbacv1.ClusterRoleBinding{
		ObjectMeta: metav1.ObjectMeta{Name: role.Name}, Subjects: admin.Subjects,
		RoleRef: rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: role.Name},
	}, metav1.CreateOptions{})
	must.NoError(t, err)
	must.NoError(t, bindings.Delete(t.Context(), admin.Name, metav1.DeleteOptions{}))
}

// installSlowWebhook makes the Deployment controller react late in the namespaces with slowWebhookLabel.
func (s *suite) installSlowWebhook(t *testing.T) {
	t.Helper()
	server := httptest.NewUnstartedServer(http.HandlerFunc(admitSlowly))
	address := s.env.Node.Expose(t, server.Listener.Addr().String())
	certificate, key, err := cert.GenerateSelfSignedCertKey("webhook", []net.IP{address.IP}, nil)
	must.NoError(t, err)
	pair, err := tls.X509KeyPair(certificate, key)
	must.NoError(t, err)
	server.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
	server.StartTLS()
	t.Cleanup(server.Close)

	webhook := registrationv1.ValidatingWebhook{
		Name:                    "slow.example.com",
		ClientConfig:            registrationv1.WebhookClientConfig{URL: new("https://" + address.String())},
		AdmissionReviewVersions: []string{"v1"},
		SideEffects:             new(registrationv1.SideEffectClassNone),
		NamespaceSelector:       &metav1.LabelSelector{MatchLabels: map[string]string{slowWebhookLabel: "true"}},
		Rules: []registrationv1.RuleWithOperations{{
			Operations: []registrationv1.OperationType{registrationv1.Create, registrationv1.Update},
			Rule: registrationv1.Rule{
				APIGroups: []string{"apps"}, APIVersions: []string{"v1"}, Resources: []string{"replicasets"},
			},
		}},
	}
	webhook.ClientConfig.CABundle = certificate
	_, err = s.kube.AdmissionregistrationV1().ValidatingWebhookConfigurations().Create(t.Context(),
		&registrationv1.ValidatingWebhookConfiguration{
			ObjectMeta: metav1.ObjectMeta{Name: webhook.Name}, Webhooks: []registrationv1.ValidatingWebhook{webhook},
		}, metav1.CreateOptions{})
	must.NoError(t, err)
}

func admitSlowly(w http.ResponseWriter, r *http.Request) {
	var review admissionv1.AdmissionReview
	if err := json.NewDecoder(r.Body).Decode(&review); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	time.Sleep(webhookDelay)
	review.Response = &admissionv1.AdmissionResponse{UID: review.Request.UID, Allowed: true}
	review.Request = nil
	_ = json.NewEncoder(w).Encode(review) // The API server reports a missing response.
}
