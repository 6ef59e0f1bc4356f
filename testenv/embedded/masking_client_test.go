package embedded

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/client-go/rest"
)

// maskingClient sends requests to one API server. It masks the parts of the responses that always differ between
// servers: UIDs, times, resource versions, addresses and changes by controllers.
type maskingClient struct {
	t         testing.TB
	client    *http.Client
	baseURL   string
	userAgent string
	namespace string
}

func newMaskingClient(t testing.TB, config *rest.Config) *maskingClient {
	t.Helper()
	config.Dial = (&net.Dialer{}).DialContext
	client, err := rest.HTTPClientFor(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { utilnet.CloseIdleConnectionsFor(client.Transport) })
	return &maskingClient{
		t: t, client: client, baseURL: config.Host, userAgent: config.UserAgent, namespace: "speak-" +
			strconv.FormatInt(
				time.Now().UnixNano()%1e9, 36,
			),
	}
}

// do sends a request and returns the status, warnings and masked body of the response.
func (s *maskingClient) do(method, path, media, body string) string {
	s.t.Helper()
	replacer := strings.NewReplacer("NAMESPACE", s.namespace)
	// Cleanup functions also send requests, so the test's context cannot be used.
	request, err := http.NewRequestWithContext(
		context.Background(), method, s.baseURL+replacer.Replace(path), strings.NewReader(replacer.Replace(body)),
	)
	if err != nil {
		s.t.Fatal(err)
	}
	if request.Header.Set("User-Agent", s.userAgent); media != "" {
		request.Header.Set("Content-Type", media)
	}
	response, err := s.client.Do(request)
	if err != nil {
		s.t.Fatalf("%s %s: %v", method, path, err)
	}
	defer func() { _ = response.Body.Close() }()
	raw, err := io.ReadAll(response.Body)
	if err != nil {
		s.t.Fatal(err)
	}
	text := string(raw)
	var content map[string]any
	if json.Unmarshal(raw, &content) == nil {
		mask(content)
		var b bytes.Buffer
		encoder := json.NewEncoder(&b)
		encoder.SetEscapeHTML(false)
		encoder.SetIndent("", " ")
		_ = encoder.Encode(content)
		text = b.String()
	}
	text = volatilePattern.ReplaceAllString(text, "MASKED")
	return strings.ReplaceAll(
		fmt.Sprint(response.StatusCode, " ", response.Header.Values("Warning"), "\n", text), s.namespace, "NAMESPACE",
	)
}

// volatilePattern matches UIDs, resource versions, times and addresses in text.
var volatilePattern = regexp.MustCompile(
	`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|resourceVersion[\\":]+\d+|\d{4}-\d\d-\d\dT[\d:]+Z|10\.96\.\d+\.\d+`,
)

func mask(value any) {
	switch value := value.(type) {
	case []any:
		for _, item := range value {
			mask(item)
		}
	case map[string]any:
		for _, name := range []string{
			"uid", "resourceVersion", "creationTimestamp", "time", "deletionTimestamp", "clusterIP", "clusterIPs",
			"lastTransitionTime",
		} {
			if text, ok := value[name].(string); ok && text != "" && text != "None" {
				value[name] = "MASKED"
			}
		}
		for _, name := range []string{"controller-uid", "batch.kubernetes.io/controller-uid"} {
			if value[name] != nil {
				value[name] = "MASKED"
			}
		}
		if value["kind"] == "Deployment" {
			delete(value, "status") // written by the controller
		}
		delete(value, "deployment.kubernetes.io/revision")
		if entries, ok := value["managedFields"].([]any); ok {
			value["managedFields"] = scriptManagedFields(entries)
		}
		for _, item := range value {
			mask(item)
		}
	}
}

// scriptManagedFields returns the managedFields entries that the script created, without those of controllers.
func scriptManagedFields(entries []any) []any {
	list := []any{}
	for _, entry := range entries {
		if entry, ok := entry.(map[string]any); ok &&
			slices.Contains([]any{"script", "alice", "bob"}, entry["manager"]) {
			list = append(list, entry)
		}
	}
	return list
}
