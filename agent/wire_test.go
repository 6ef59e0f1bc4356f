package agent_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"google.golang.org/grpc"
	"google.golang.org/grpc/encoding"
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
	"github.com/fairlead/fairlead/proto/cats"
	"github.com/fairlead/fairlead/proto/compress"
	agentv1 "github.com/fairlead/fairlead/proto/gen/fairlead/agent/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
	"github.com/fairlead/fairlead/testenv"
)

// recordingProxy is a TCP proxy between an agent and its bridge that records every byte that the agent sends.
type recordingProxy struct {
	listener net.Listener
	target   string

	mu    sync.Mutex
	sent  [][]byte // One entry for each connection.
	conns []net.Conn
	wg    sync.WaitGroup
}

func startRecordingProxy(t *testing.T, target string) *recordingProxy {
	t.Helper()
	listener, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	r := &recordingProxy{listener: listener, target: target}
	r.wg.Go(r.serve)
	t.Cleanup(func() {
		_ = listener.Close()
		r.mu.Lock()
		for _, c := range r.conns {
			_ = c.Close()
		}
		r.mu.Unlock()
		r.wg.Wait()
	})
	return r
}

func (r *recordingProxy) serve() {
	for {
		agentConn, err := r.listener.Accept()
		if err != nil {
			return
		}
		bridgeConn, err := (&net.Dialer{}).DialContext(context.Background(), "tcp", r.target)
		if err != nil {
			_ = agentConn.Close()
			continue
		}
		r.mu.Lock()
		n := len(r.sent)
		r.sent = append(r.sent, nil)
		r.conns = append(r.conns, agentConn, bridgeConn)
		r.mu.Unlock()
		r.wg.Go(func() { _, _ = io.Copy(agentConn, bridgeConn); _ = agentConn.Close() })
		r.wg.Go(func() {
			defer func() { _ = bridgeConn.Close() }()
			buffer := make([]byte, 64<<10)
			for {
				count, err := agentConn.Read(buffer)
				r.mu.Lock()
				r.sent[n] = append(r.sent[n], buffer[:count]...)
				r.mu.Unlock()
				if err != nil {
					return
				}
				if _, err := bridgeConn.Write(buffer[:count]); err != nil {
					return
				}
			}
		})
	}
}

// decodedTraffic returns everything that the agent sent: the raw bytes, the decoded headers and the decompressed
// messages.
func (r *recordingProxy) decodedTraffic(t *testing.T) []byte {
	t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	var all bytes.Buffer
	for _, sent := range r.sent {
		all.Write(sent)
		rest, found := bytes.CutPrefix(sent, []byte(http2.ClientPreface))
		if !found {
			t.Fatal("the traffic is not HTTP/2")
		}
		framer := http2.NewFramer(io.Discard, bytes.NewReader(rest))
		framer.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
		streams := map[uint32][]byte{}
		for {
			frame, err := framer.ReadFrame()
			if err != nil {
				break // The last frame may be truncated.
			}
			switch f := frame.(type) {
			case *http2.DataFrame:
				streams[f.StreamID] = append(streams[f.StreamID], f.Data()...)
			case *http2.MetaHeadersFrame:
				for _, h := range f.Fields {
					fmt.Fprintln(&all, h.Name, h.Value)
				}
			}
		}
		for _, messages := range streams {
			for len(messages) >= 5 {
				length := int(binary.BigEndian.Uint32(messages[1:5]))
				if len(messages) < 5+length {
					break
				}
				all.Write(decompress(t, messages[0] == 1, messages[5:5+length]))
				all.WriteByte('\n')
				messages = messages[5+length:]
			}
		}
	}
	return all.Bytes()
}

func decompress(t *testing.T, compressed bool, message []byte) []byte {
	t.Helper()
	if !compressed {
		return message
	}
	r, err := encoding.GetCompressor(compress.Name).Decompress(bytes.NewReader(message))
	if err != nil {
		t.Fatal("a message is compressed by something that this test cannot undo: ", err)
	}
	defer func() { _ = r.(io.Closer).Close() }()
	text, err := io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// fakeBridge is a scripted bridge with an empty cache, which requests every object that the agent offers.
type fakeBridge struct {
	agentv1.UnimplementedAgentServiceServer

	policy *linkv1.CachePolicy
	// maxBodyBytes is the largest row body that the bridge accepts.
	maxBodyBytes uint32
	// sendsSurvey makes the bridge report its empty cache, as a real bridge does. acceptsDigests makes it report every
	// digest as equal.
	sendsSurvey, acceptsDigests bool
	// mu guards counts, which counts the received rows and digests by key.
	mu     sync.Mutex
	counts map[string]int
}

func (b *fakeBridge) Session(stream agentv1.AgentService_SessionServer) error {
	send := func(f *linkv1.SessionDown) { _ = stream.Send(f) }
	for {
		frame, err := stream.Recv()
		if err != nil {
			return nil //nolint:nilerr // the agent has gone
		}
		switch f := frame.GetFrame().(type) {
		case *linkv1.SessionUp_Hello:
			send(&linkv1.SessionDown{
				Frame: &linkv1.SessionDown_Welcome{Welcome: &linkv1.Welcome{Capability: uint32(link.Current),
					CatsFormat: cats.Format, Bridge: "greedy",
					SessionSecret: "secret", HeartbeatIntervalMs: 15_000, SilenceMs: 60_000, InventoryCredit: 1 << 30,
					MaximumBodyBytes: b.maxBodyBytes}}})
			for _, a := range f.Hello.GetAccounts() {
				send(&linkv1.SessionDown{
					Frame: &linkv1.SessionDown_Verdict{Verdict: &linkv1.AccountVerdict{Account: a.GetName(),
						Accepted: true, Cache: b.policy}}})
				send(&linkv1.SessionDown{
					Frame: &linkv1.SessionDown_Attached{Attached: &linkv1.Attached{Account: a.GetName(), Epoch: 1}}})
				if b.sendsSurvey {
					send(&linkv1.SessionDown{
						Frame: &linkv1.SessionDown_Survey{Survey: &linkv1.Survey{Account: a.GetName(), Epoch: 1}}})
				}
			}
		case *linkv1.SessionUp_Heartbeat:
			send(&linkv1.SessionDown{Frame: &linkv1.SessionDown_Heartbeat{Heartbeat: f.Heartbeat}})
		case *linkv1.SessionUp_Goodbye:
			return nil
		}
	}
}

func (b *fakeBridge) Inventory(stream agentv1.AgentService_InventoryServer) error {
	for {
		f, err := stream.Recv()
		if err != nil {
			return nil //nolint:nilerr // the agent has gone
		}
		account, epoch := f.GetAccount(), f.GetEpoch()
		var responses []*linkv1.InventoryDown
		if page := f.GetPage(); page != nil && len(page.GetEntries()) > 0 {
			want := &linkv1.Want{Account: account, Epoch: epoch, Group: page.GetGroup()}
			for _, e := range page.GetEntries() {
				want.Keys = append(want.Keys, e.GetKey())
			}
			responses = append(responses, &linkv1.InventoryDown{Frame: &linkv1.InventoryDown_Want{Want: want}})
		}
		if d := f.GetDigest(); d != nil {
			// Only the first digest of a group differs, so that the resync is not repeated.
			b.mu.Lock()
			name := account + " " + d.GetGroup().String()
			b.counts[name]++
			repeated := b.counts[name] > 1
			b.mu.Unlock()
			responses = append(responses,
				&linkv1.InventoryDown{Frame: &linkv1.InventoryDown_Verdict{Verdict: &linkv1.Verdict{Account: account,
					Epoch: epoch, Seq: f.GetSeq(),
					Group: d.GetGroup(), Equal: repeated || b.acceptsDigests}}})
		}
		for _, c := range f.GetBatch().GetChanges() {
			if row := c.GetPutRow(); row != nil {
				b.mu.Lock()
				b.counts[account+" "+row.GetKey().GetType()+" "+row.GetKey().GetScope()+"/"+row.GetKey().GetName()]++
				b.mu.Unlock()
			}
		}
		responses = append(responses,
			&linkv1.InventoryDown{Frame: &linkv1.InventoryDown_Ack{Ack: &linkv1.Ack{Account: account, Epoch: epoch,
				Seq: f.GetSeq()}}})
		for _, a := range responses {
			if err := stream.Send(a); err != nil {
				return err
			}
		}
	}
}

func (b *fakeBridge) Operations(stream agentv1.AgentService_OperationsServer) error {
	<-stream.Context().Done()
	return nil
}

// hasObject reports whether the bridge has received an account's object.
func (b *fakeBridge) hasObject(account string, typ cats.Type, path string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.counts[account+" "+string(typ)+" "+path] > 0
}

// objectCount returns the number of objects of a kind that the bridge has received.
func (b *fakeBridge) objectCount(account string, typ cats.Type) (n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for name := range b.counts {
		if strings.HasPrefix(name, account+" "+string(typ)+" ") {
			n++
		}
	}
	return n
}

func (b *fakeBridge) digestCount(account, typ string) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.counts[account+" "+(&linkv1.Group{Type: typ}).String()]
}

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

// startAgent runs an agent with one account for the fixture's namespace, and connects it to bridge.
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
		"clouddriver: {grpc: %q, insecure: true, auth: {token: flt_test, plaintext: true}}\nserver: {host: 127.0.0.1, port: 0}\nkubernetes: {accounts: [{name: acct, kubeconfigFile: %q, namespaces: [%s]}]}\n",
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
