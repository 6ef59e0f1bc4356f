package fakekube

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// recordingClient sends requests to one API server and records the responses. It masks what always differs between
// servers: UIDs, times, managedFields and resource versions. Object versions are numbered in order of appearance, so
// the transcript shows whether a request created a new version.
type recordingClient struct {
	t         testing.TB
	config    *rest.Config
	client    *http.Client
	baseURL   string
	namespace string
	// compact discards the server's history. define adds the Thing kind, and undefine removes it.
	compact, define, undefine func()

	versions   map[string]string
	transcript strings.Builder
}

func newRecordingClient(t testing.TB, config *rest.Config) *recordingClient {
	t.Helper()
	// Otherwise client-go shares connections between clients with the same TLS settings.
	config.Dial = (&net.Dialer{}).DialContext
	client, err := rest.HTTPClientFor(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { utilnet.CloseIdleConnectionsFor(client.Transport) })
	return &recordingClient{t: t, config: config, client: client, baseURL: config.Host, namespace: "talk-" +
		strconv.FormatInt(time.Now().UnixNano()%1e9, 36), versions: map[string]string{}}
}

func clientConfig(t testing.TB, kubeconfig []byte) *rest.Config {
	t.Helper()
	config, err := clientcmd.RESTConfigFromKubeConfig(kubeconfig)
	if err != nil {
		t.Fatal(err)
	}
	return config
}

func (s *recordingClient) record(format string, arguments ...any) {
	text := fmt.Sprintf(format, arguments...)
	s.transcript.WriteString(strings.ReplaceAll(text, s.namespace, "NAMESPACE") + "\n")
}

func (s *recordingClient) send(ctx context.Context, method, path, accept, body string) *http.Response {
	s.t.Helper()
	request, err := http.NewRequestWithContext(ctx, method, s.baseURL+strings.ReplaceAll(path, "NAMESPACE",
		s.namespace),
		strings.NewReader(body))
	if err != nil {
		s.t.Fatal(err)
	}
	if body != "" {
		request.Header.Set("Content-Type", "application/json")
	}
	request.Header.Set("Accept", accept)
	resp, err := s.client.Do(request)
	if err != nil {
		s.t.Fatalf("%s %s: %v", method, path, err)
	}
	return resp
}

// call sends a request, records the response and returns it.
func (s *recordingClient) call(method, path, body string) map[string]any {
	return s.callWithAccept(method, path, "application/json", body)
}

func (s *recordingClient) callWithAccept(method, path, accept, body string) map[string]any {
	s.t.Helper()
	status, kind, content := s.roundTrip(method, path, accept, body)
	s.record("%d %s\n%s", status, kind, s.formatMasked(content))
	return content
}

func (s *recordingClient) roundTrip(method, path, accept, body string) (status int, kind string,
	content map[string]any) {
	s.t.Helper()
	resp := s.send(s.t.Context(), method, path, accept, body)
	defer func() { _ = resp.Body.Close() }()
	raw, err := io.ReadAll(resp.Body)
	if err != nil {
		s.t.Fatal(err)
	}
	if content, err = decode(raw); err != nil {
		content = map[string]any{"text": string(bytes.TrimSpace(raw))}
	}
	return resp.StatusCode, resp.Header.Get("Content-Type"), content
}

// formatMasked formats content with server-specific values masked.
func (s *recordingClient) formatMasked(content map[string]any) string {
	masked := s.mask(content, "").(map[string]any)
	var b bytes.Buffer
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false)
	if items, ok := masked["items"].([]any); ok {
		masked["items"] = nil
		_ = encoder.Encode(masked)
		for _, item := range items {
			b.WriteString("  ")
			_ = encoder.Encode(item)
		}
	} else {
		_ = encoder.Encode(masked)
	}
	return strings.TrimRight(b.String(), "\n")
}

var numberPattern = regexp.MustCompile(`\d+`)

func (s *recordingClient) mask(value any, name string) any {
	switch v := value.(type) {
	case map[string]any:
		_, isObject := v["name"]
		masked := map[string]any{}
		for _, key := range slices.Sorted(maps.Keys(v)) {
			switch key {
			case "managedFields":
			case "generation": // The fake does not distinguish spec from status, so it has no generations.
			case "uid":
				masked[key] = "UID"
			case "creationTimestamp":
				masked[key] = "TIME"
			case "continue":
				masked[key] = "TOKEN"
			case "message":
				masked[key] = numberPattern.ReplaceAllString(fmt.Sprint(v[key]), "N")
			case "resourceVersion":
				masked[key] = "VERSION"
				if isObject {
					masked[key] = s.maskVersion(fmt.Sprint(v[key]))
				}
			default:
				masked[key] = s.mask(v[key], key)
			}
		}
		return masked
	case []any:
		masked := []any{}
		for _, item := range v {
			masked = append(masked, s.mask(item, name))
		}
		return masked
	}
	return value
}

func (s *recordingClient) maskVersion(text string) string {
	if s.versions[text] == "" {
		s.versions[text] = "v" + strconv.Itoa(len(s.versions)+1)
	}
	return s.versions[text]
}

func (s *recordingClient) eventually(what string, condition func() bool) {
	s.t.Helper()
	must.Eventually(s.t, time.Minute, what, condition)
}

func metadataString(content map[string]any, name string) string {
	text, _ := metadataOf(content)[name].(string)
	return text
}

// tokenWithVersion returns a continue token with its resource version replaced.
func (s *recordingClient) tokenWithVersion(token string, version int64) string {
	s.t.Helper()
	m, err := parseContinueToken(token)
	if err != nil {
		s.t.Fatal(err)
	}
	m.RV = version
	raw, _ := json.Marshal(m)
	return base64.RawURLEncoding.EncodeToString(raw)
}

// watcher is an open watch.
type watcher struct {
	client   *recordingClient
	cancel   context.CancelFunc
	response *http.Response
	decoder  *json.Decoder
}

const secretsPath = "/api/v1/namespaces/NAMESPACE/secrets"

// watch starts a watch and records the response status.
func (s *recordingClient) watch(path, accept string, query ...string) *watcher {
	s.t.Helper()
	values := url.Values{"watch": {"true"}}
	for _, q := range query {
		name, value, _ := strings.Cut(q, "=")
		values.Set(name, value)
	}
	ctx, cancel := context.WithTimeout(s.t.Context(), 2*time.Minute)
	resp := s.send(ctx, http.MethodGet, path+"?"+values.Encode(), accept, "") //nolint:bodyclose // close closes it
	s.record("watch: %d %s", resp.StatusCode, resp.Header.Get("Content-Type"))
	return &watcher{client: s, cancel: cancel, response: resp, decoder: json.NewDecoder(resp.Body)}
}

// recordEvents records the next n events.
func (w *watcher) recordEvents(n int) {
	w.client.t.Helper()
	for range n {
		var raw json.RawMessage
		if err := w.decoder.Decode(&raw); err != nil {
			w.client.record("watch ends: %v", err)
			return
		}
		content, err := decode(raw)
		if err != nil {
			w.client.t.Fatal(err)
		}
		if object, ok := content["object"].(map[string]any); ok && content["type"] == "BOOKMARK" {
			// The bookmarks of some kinds have additional empty fields.
			content["object"] = map[string]any{"kind": object["kind"], "apiVersion": object["apiVersion"],
				"metadata": map[string]any{"resourceVersion": "", "annotations": metadataOf(object)["annotations"]}}
		}
		w.client.record("%s", w.client.formatMasked(content))
	}
}

// recordUntilEnd waits for the watch to end, and records the types of its events other than ignoredTypes.
func (w *watcher) recordUntilEnd(ignoredTypes ...string) {
	types := map[string]bool{}
	for {
		var event struct{ Type string }
		if err := w.decoder.Decode(&event); err != nil {
			for _, name := range ignoredTypes {
				delete(types, name)
			}
			w.client.record("after %v the watch ends: %v", slices.Sorted(maps.Keys(types)), err)
			return
		}
		types[event.Type] = true
	}
}

func (w *watcher) close() {
	w.cancel()
	_ = w.response.Body.Close()
}
