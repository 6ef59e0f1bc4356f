package agent_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/fairlead/fairlead/agent"
	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/internal/testing/grpctest"
	"github.com/fairlead/fairlead/internal/testing/logbuffer"
	"github.com/fairlead/fairlead/internal/testing/must"
	agentv1 "github.com/fairlead/fairlead/proto/gen/fairlead/agent/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
	"github.com/fairlead/fairlead/testenv"
)

// clusterFixture creates objects in a test namespace.
type clusterFixture struct {
	t         *testing.T
	admin     dynamic.Interface
	namespace string
}

func (p *clusterFixture) create(resource, manifest string) {
	p.t.Helper()
	object := &unstructured.Unstructured{}
	if err := json.Unmarshal([]byte(manifest), &object.Object); err != nil {
		p.t.Fatal(err, manifest)
	}
	client := p.admin.Resource(schema.GroupVersionResource{Group: object.GroupVersionKind().Group, Version: "v1",
		Resource: resource})
	// The manager's name appears only in managedFields.
	options := metav1.CreateOptions{FieldManager: "planted-manager"}
	var err error
	if resource == "namespaces" {
		_, err = client.Create(p.t.Context(), object, options)
	} else {
		_, err = client.Namespace(p.namespace).Create(p.t.Context(), object, options)
	}
	if err != nil {
		p.t.Fatal(err)
	}
}

// sensitiveValues must never leave the cluster. They are Secret contents in every encoding and location, and markers of
// excluded objects.
var sensitiveValues = []string{
	"planted-plain-value", "cGxhbnRlZC1wbGFpbi12YWx1ZQ==", // data
	"planted-string-value", "cGxhbnRlZC1zdHJpbmctdmFsdWU=", // stringData
	"planted-applied-value", "cGxhbnRlZC1hcHBsaWVkLXZhbHVl", // kubectl's last-applied-configuration annotation
	"planted-manager", "fieldsV1", // managedFields
	"planted-ignored", "planted-omitted-kind", "planted-old-event",
}

// createSensitiveObjects creates objects that contain sensitive values, with phase in their names.
func (p *clusterFixture) createSensitiveObjects(phase string) {
	applied, err := json.Marshal(
		`{"apiVersion":"v1","kind":"Secret","data":{"k":"cGxhbnRlZC1hcHBsaWVkLXZhbHVl"},"stringData":{"l":"planted-applied-value"}}`)
	if err != nil {
		p.t.Fatal(err)
	}
	const managed = `"moniker.spinnaker.io/application":"shop"`
	p.create("secrets", fmt.Sprintf(`{"apiVersion":"v1","kind":"Secret","metadata":{"name":"secret-%s","annotations":{%s,"kubectl.kubernetes.io/last-applied-configuration":%s}},
"data":{"k":"cGxhbnRlZC1wbGFpbi12YWx1ZQ=="},"stringData":{"l":"planted-string-value"}}`, phase, managed, applied))
	p.create("configmaps",
		fmt.Sprintf(`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"managed-%s","annotations":{%s}},"data":{"k":"visible-%s"}}`, phase, managed, phase))
	p.create("configmaps",
		fmt.Sprintf(`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"unmanaged-%s"},"data":{"k":"planted-unmanaged"}}`, phase))
	p.create("configmaps",
		fmt.Sprintf(`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"ignored-%s","annotations":{%s,"caching.spinnaker.io/ignore":"true"}},"data":{"k":"planted-ignored"}}`, phase, managed))
	p.create("serviceaccounts",
		fmt.Sprintf(`{"apiVersion":"v1","kind":"ServiceAccount","metadata":{"name":"account-%s","annotations":{%s,"n":"planted-omitted-kind"}}}`, phase, managed))
	p.create("events", fmt.Sprintf(
		`{"apiVersion":"v1","kind":"Event","metadata":{"name":"event-%s","annotations":{%s}},"involvedObject":{"kind":"Pod","namespace":%q,"name":"p"},"message":"planted-old-event","lastTimestamp":%q}`,
		phase, managed, p.namespace, time.Now().Add(-3*time.Hour).UTC().Format(time.RFC3339)))
}

func TestAgent_NeverSendsSensitiveData(t *testing.T) {
	t.Parallel()
	p, kubeconfig := newClusterFixture(t, "wire")
	p.createSensitiveObjects("listed")
	for name, onlyManaged := range map[string]bool{"all objects": false, "only what Spinnaker manages": true} {
		t.Run(name, func(t *testing.T) {
			bridge := &fakeBridge{policy: &linkv1.CachePolicy{All: true, OmitKinds: []string{"serviceAccount"},
				OnlySpinnakerManaged: onlyManaged}, maxBodyBytes: 1 << 20, counts: map[string]int{}}
			proxy, _ := p.startAgent(t, kubeconfig, bridge)
			waitForPhase := func(phase string) {
				must.Eventually(t, time.Minute, "the objects of phase "+phase+" are sent", func() bool {
					return bridge.hasObject("acct", "secret", p.namespace+"/secret-"+phase) &&
						bridge.hasObject("acct", "configMap", p.namespace+"/managed-"+phase) &&
						(onlyManaged || bridge.hasObject("acct", "configMap", p.namespace+"/unmanaged-"+phase))
				})
			}
			waitForPhase("listed")
			phase := "watched-" + strings.Fields(name)[0]
			p.createSensitiveObjects(phase)
			waitForPhase(phase)
			traffic := proxy.decodedTraffic(t)
			// Positive control: without these matches, the absence checks below would prove nothing.
			for _, visible := range []string{"visible-listed", "visible-" + phase, "secret-" + phase,
				"fairlead-session"} {
				if !bytes.Contains(traffic, []byte(visible)) {
					t.Errorf("%q is missing from the agent's traffic", visible)
				}
			}
			hidden := sensitiveValues
			if onlyManaged {
				hidden = append(hidden[:len(hidden):len(hidden)], "planted-unmanaged", "unmanaged-listed",
					"unmanaged-"+phase)
			} else if !bytes.Contains(traffic, []byte("planted-unmanaged")) {
				t.Error("unmanaged objects are hidden, and nobody asked for that")
			}
			for _, text := range hidden {
				if index := bytes.Index(traffic, []byte(text)); index >= 0 {
					t.Errorf("%q left the cluster: …%q…", text, traffic[max(0, index-300):min(len(traffic), index+100)])
				}
			}
			t.Logf("%d bytes left the agent", len(traffic))
		})
	}
}

// newClusterFixture creates a namespace for a test's objects.
func newClusterFixture(t *testing.T, name string) (p *clusterFixture, kubeconfig string) {
	t.Helper()
	kubeconfig = testenv.Kube(t).Kubeconfig
	restConfig, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	if err != nil {
		t.Fatal(err)
	}
	restConfig.QPS = -1
	admin, err := dynamic.NewForConfig(restConfig)
	if err != nil {
		t.Fatal(err)
	}
	p = &clusterFixture{t: t, admin: admin, namespace: fmt.Sprintf("%s-%d", name, os.Getpid())}
	p.create("namespaces", fmt.Sprintf(`{"apiVersion":"v1","kind":"Namespace","metadata":{"name":%q}}`, p.namespace))
	t.Cleanup(func() {
		_ = admin.Resource(schema.GroupVersionResource{Version: "v1",
			Resource: "namespaces"}).Delete(context.Background(), p.namespace, metav1.DeleteOptions{})
	})
	return p, kubeconfig
}

// startAgent runs an agent with one account for the fixture's namespace, and connects it to bridge. The agent sends
// whole manifests, which is the most that it can send.
func (p *clusterFixture) startAgent(t *testing.T, kubeconfig string,
	bridge agentv1.AgentServiceServer) (*recordingProxy, *logbuffer.Buffer) {
	t.Helper()
	listener, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer(grpc.MaxRecvMsgSize(link.MaxFrameBytes))
	agentv1.RegisterAgentServiceServer(server, bridge)
	grpctest.Serve(t, server, listener)
	proxy := startRecordingProxy(t, listener.Addr().String())
	file := filepath.Join(t.TempDir(), "armory-agent.yml")
	content := fmt.Sprintf(
		"clouddriver: {grpc: %q, insecure: true, auth: {token: flt_test, plaintext: true}}\nserver: {host: 127.0.0.1, port: 0}\nkubernetes: {cacheFields: full, accounts: [{name: acct, kubeconfigFile: %q, namespaces: [%s]}]}\n",
		proxy.listener.Addr().String(), kubeconfig, p.namespace)
	if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	source := config.Options{File: file}
	settings, err := config.Load(source)
	if err != nil {
		t.Fatal(err)
	}
	log := &logbuffer.Buffer{}
	a, err := agent.New(settings,
		agent.Options{Source: source, Log: slog.New(slog.NewTextHandler(io.MultiWriter(t.Output(), log), nil))})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.WithoutCancel(t.Context()))
	done := make(chan error, 1)
	go func() { done <- a.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		if err := <-done; err != nil && !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
	})
	return proxy, log
}
