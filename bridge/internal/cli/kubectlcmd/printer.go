package kubectlcmd

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/cli-runtime/pkg/printers"

	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/kubectl"
	"github.com/fairlead/fairlead/internal/redact"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/logs"
)

// redactedFormat is the bridge's JSON without the values of Secrets. It is the default for a change in a pipe, which
// often ends in a CI log.
const redactedFormat = "redacted"

// printer formats the JSON from the bridge with kubectl's printers.
type printer struct{ verb, outputFormat string }

// newPrinter returns nil if the output of the bridge must be printed unchanged. terminalFormat is the CLI's own
// --output. It selects the format only in a terminal, because scripts that set it rely on JSON.
func newPrinter(command kubectl.ClientCommand, isTerminal bool, terminalFormat string) (*printer, error) {
	hasFormat := command.OutputFormat != "" || terminalFormat == "json" || terminalFormat == "yaml"
	if command.SendsManifests && !isTerminal && !hasFormat {
		return &printer{verb: command.Verb, outputFormat: redactedFormat}, nil
	}

	format := cmp.Or(command.OutputFormat, "json")
	if isTerminal {
		format = cmp.Or(command.OutputFormat, terminalFormat)
	}
	mergesResponses := command.Verb == "get" && len(command.Filenames) > 0
	switch {
	case !command.PrintsResources, format == "json" && !isTerminal && !mergesResponses:
		return nil, nil
	case !slices.Contains([]string{"json", "yaml", "name", "table", "wide"}, format):
		return nil, fmt.Errorf("%s: -o %q is not supported; use json, yaml, name, table or wide", command.Verb, format)
	}
	return &printer{verb: command.Verb, outputFormat: format}, nil
}

func (p *printer) isTable() bool {
	return p.verb == "get" && (p.outputFormat == "table" || p.outputFormat == "wide")
}

// format returns the text for standard output, and a note for standard error. list is nil unless the command is a list.
func (p *printer) format(content []byte, list *linkv1.List) (text, note string, err error) {
	if p.isTable() {
		return formatTables(content, list, p.outputFormat == "wide")
	}
	if p.outputFormat == redactedFormat {
		if content, err = redact.Resources(content); err != nil {
			return "", "", errInvalidOutput
		}
		return string(content), "", nil
	}
	if len(bytes.TrimSpace(content)) == 0 {
		return "", "", nil
	}
	content = joinResources(content)
	object, _, err := unstructured.UnstructuredJSONScheme.Decode(content, nil, nil)
	if err != nil { // The error can quote a Secret.
		return "", "", errInvalidOutput
	}
	var out bytes.Buffer
	switch p.outputFormat {
	case "json":
		err = (&printers.JSONPrinter{}).PrintObj(object, &out)
		return string(logs.JSON(out.Bytes())), "", err
	case "yaml": // The converter rejects some control characters unless the JSON escapes them.
		raw := &runtime.Unknown{Raw: logs.JSON(content)}
		err = (&printers.YAMLPrinter{}).PrintObj(raw, &out)
		return out.String(), "", err
	}
	operation := map[string]string{"apply": "applied", "create": "created", "replace": "replaced"}[p.verb]
	err = (&printers.NamePrinter{ShortOutput: p.outputFormat == "name", Operation: operation}).PrintObj(object, &out)
	return output.Sanitize(out.String()), "", err
}

// joinResources returns a stream of several resources as a List. It returns other content unchanged.
func joinResources(content []byte) []byte {
	var items [][]byte
	for decoder := json.NewDecoder(bytes.NewReader(content)); decoder.More(); {
		var item json.RawMessage
		if decoder.Decode(&item) != nil {
			return content
		}
		items = append(items, item)
	}
	if len(items) < 2 {
		return content
	}
	return fmt.Appendf(nil, `{"apiVersion":"v1","kind":"List","items":[%s]}`, bytes.Join(items, []byte(",")))
}
