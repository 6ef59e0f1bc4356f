package operations

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
)

// masks match text that differs between any two runs, both in plain output and in the strings of an object.
var masks = []struct {
	pattern *regexp.Regexp
	with    string
}{
	{regexp.MustCompile(`[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}`), "UID"},
	{regexp.MustCompile(`\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z`), "TIME"},
	// The hash of a pod template, which includes a timestamp after a restart.
	{regexp.MustCompile(`-[bcdfghjklmnpqrstvwxz2456789]{8,10}\b`), "-HASH"},
	// The random suffix of a generated name, in the API server's alphabet.
	{regexp.MustCompile(`-[bcdfghjklmnpqrstvwxz2456789]{5}\b`), "-RANDOM"},
	{regexp.MustCompile(`(resourceVersion\\?":\s*\\?")\d+`), "${1}VERSION"},
	// The suffix of an event's name is its timestamp.
	{regexp.MustCompile(`\.[0-9a-f]{16}\b`), ".EVENT"},
	// The change cause that kubectl records includes its --kubeconfig flag, which an agent does not have.
	{regexp.MustCompile(` --kubeconfig=\S+`), ""},
	// The ID of a container.
	{regexp.MustCompile(`://[0-9a-f]{64}\b`), "://CONTAINER"},
	// The node that a pod was scheduled on.
	{regexp.MustCompile(`\bnode-[123]\b`), "NODE"},
}

// serverAssignedFields are the fields whose values the cluster assigns differently each time.
var serverAssignedFields = []string{"resourceVersion", "clusterIP", "clusterIPs", "nodePort", "nodeName", "podIP",
	"podIPs", "hostIP", "hostIPs", "pod-template-hash"}

func maskText(text, namespace string) string {
	text = strings.ReplaceAll(text, namespace, "NAMESPACE")
	text = strings.ReplaceAll(text, capitalize(namespace), "CAPITAL")
	for _, m := range masks {
		text = m.pattern.ReplaceAllString(text, m.with)
	}
	return text
}

// capitalize returns a namespace name with its first letter in uppercase, for use as a kind.
func capitalize(namespace string) string { return strings.ToUpper(namespace[:1]) + namespace[1:] }

// maskOutput returns the JSON documents of an output, or its text, with the varying parts masked.
func maskOutput(output, namespace string, s step) (any, error) {
	if !strings.HasPrefix(output, "{") {
		return maskText(output, namespace), nil
	}
	if output[len(output)-1] != '\n' {
		return nil, fmt.Errorf("the output does not end with its line: %q", output[max(0, len(output)-40):])
	}
	decoder := json.NewDecoder(strings.NewReader(output))
	decoder.UseNumber()
	var documents []any
	for {
		var document any
		err := decoder.Decode(&document)
		if err == io.EOF {
			break
		}
		if err != nil {
			return nil, fmt.Errorf("%w in %.400s", err, output)
		}
		documents = append(documents, maskValue(document, namespace, s.masked))
	}
	if s.unordered {
		for _, d := range documents {
			sortItems(d)
		}
	}
	return documents, nil
}

func maskValue(value any, namespace string, maskedFields []string) any {
	switch v := value.(type) {
	case string:
		return maskText(v, namespace)
	case []any:
		for i := range v {
			v[i] = maskValue(v[i], namespace, maskedFields)
		}
	case map[string]any:
		masked := make(map[string]any, len(v))
		for name, inner := range v {
			switch {
			case inner != "" && slices.Contains(serverAssignedFields, name) || slices.Contains(maskedFields, name):
				inner = "MASKED"
			default:
				inner = maskValue(inner, namespace, maskedFields)
			}
			if managed, ok := inner.([]any); ok && name == "managedFields" {
				sortByJSON(managed) // the server sorts by timestamp, and the timing of controllers varies
			}
			masked[maskText(name, namespace)] = inner
		}
		return masked
	}
	return value
}

// sortItems sorts the items of a list whose names were generated.
func sortItems(document any) {
	list, _ := document.(map[string]any)
	items, _ := list["items"].([]any)
	sortByJSON(items)
}

func sortByJSON(items []any) {
	slices.SortFunc(items, func(a, b any) int {
		x, _ := json.Marshal(a)
		y, _ := json.Marshal(b)
		return bytes.Compare(x, y)
	})
}
