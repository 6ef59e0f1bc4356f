package kubectlcmd

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/kubectl"
	"github.com/fairlead/fairlead/internal/redact"
)

// describer implements "describe" with "get" commands, so it works with every bridge and agent. It prints YAML, because
// kubectl's describers need a direct connection to the API server.
type describer struct {
	// execute runs a command line on the account. It prints the errors of kubectl itself.
	execute        func(arguments []string, stdout io.Writer) error
	stdout, stderr io.Writer
	now            time.Time
}

// describeAsGet returns the "get" command that reads the resources of a "describe" command line.
func describeAsGet(arguments []string) (kubectl.ClientCommand, error) {
	var get kubectl.ClientCommand
	for i := 0; i < len(arguments) && get.Verb != "get"; i++ {
		if arguments[i] == kubectl.DescribeVerb { // It can also be the value of a flag.
			get = kubectl.SplitClientFlags(slices.Concat(arguments[:i], []string{"get"}, arguments[i+1:]))
		}
	}
	if get.OutputFormat != "" {
		return get, errors.New(`describe: -o is not supported; use "get" to choose a format`)
	}
	return get, get.ValidateAsDescribe()
}

// describe prints each resource that a "get" command line returns, with its events. After kubectl has failed, it
// describes the remaining resources and returns the first error.
func (d describer) describe(get []string) error {
	var content bytes.Buffer
	result := d.execute(get, &content)
	if isFatal(result) {
		return result
	}
	resources, err := decodeRedacted(content.Bytes())
	if err != nil {
		return cmp.Or(result, err)
	}
	if len(resources) == 0 && result == nil {
		fmt.Fprintln(d.stderr, "No resources found")
	}

	for _, resource := range resources {
		if err := d.printResource(resource); err != nil {
			return err
		}
		err := d.printEvents(resource)
		if isFatal(err) {
			return err
		}
		result = cmp.Or(result, err)
		fmt.Fprintln(d.stdout)
	}
	return result
}

// isFatal reports whether an error is more than the exit code of one kubectl command.
func isFatal(err error) bool { return err != nil && !errors.As(err, new(cmdutil.SilentExitError)) }

// decodeRedacted returns the resources in the output of "get", without the values of Secrets.
func decodeRedacted(content []byte) ([]unstructured.Unstructured, error) {
	if len(bytes.TrimSpace(content)) == 0 {
		return nil, nil
	}
	content, err := redact.Resources(content)
	if err != nil {
		return nil, errInvalidOutput
	}
	object, _, _ := unstructured.UnstructuredJSONScheme.Decode(joinResources(content), nil, nil)
	switch o := object.(type) {
	case *unstructured.Unstructured:
		return []unstructured.Unstructured{*o}, nil
	case *unstructured.UnstructuredList:
		return o.Items, nil
	}
	return nil, errInvalidOutput
}

func (d describer) printResource(resource unstructured.Unstructured) error {
	unstructured.RemoveNestedField(resource.Object, "metadata", "managedFields")
	unstructured.RemoveNestedField(resource.Object, "metadata", "annotations", corev1.LastAppliedConfigAnnotation)
	content, err := resource.MarshalJSON()
	if err != nil {
		return errInvalidOutput
	}
	text, _, err := (&printer{verb: "get", outputFormat: "yaml"}).format(content, nil)
	if err != nil {
		return err
	}
	_, err = io.WriteString(d.stdout, text)
	return err
}

// printEvents prints the events of a resource, oldest first.
func (d describer) printEvents(resource unstructured.Unstructured) error {
	scope := "--namespace=" + resource.GetNamespace()
	if resource.GetNamespace() == "" {
		scope = "--all-namespaces"
	}
	selector := fields.AndSelectors(fields.OneTermEqualSelector("involvedObject.name", resource.GetName()),
		fields.OneTermEqualSelector("involvedObject.kind", resource.GetKind()))
	var content bytes.Buffer
	arguments := []string{"get", "events", "-o", "json", scope, "--field-selector=" + selector.String()}
	if err := d.execute(arguments, &content); err != nil {
		fmt.Fprintln(d.stdout, "Events: <unknown>")
		return err
	}
	var events corev1.EventList
	if json.Unmarshal(content.Bytes(), &events) != nil {
		return errInvalidOutput
	}
	if len(events.Items) == 0 {
		fmt.Fprintln(d.stdout, "Events: <none>")
		return nil
	}

	slices.SortStableFunc(events.Items, func(a, b corev1.Event) int { return lastSeen(a).Compare(lastSeen(b)) })
	fmt.Fprintln(d.stdout, "Events:")
	table := tabwriter.NewWriter(d.stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "TYPE\tREASON\tAGE\tFROM\tMESSAGE")
	for _, e := range events.Items {
		source := cmp.Or(e.Source.Component, e.ReportingController)
		output.PrintRow(table, e.Type, e.Reason, d.eventAge(e), source, strings.TrimSpace(e.Message))
	}
	return table.Flush()
}

// eventAge returns the time since an event last occurred, and its count if it repeats.
func (d describer) eventAge(e corev1.Event) string {
	age := duration.HumanDuration(d.now.Sub(lastSeen(e)))
	count := e.Count
	if e.Series != nil {
		count = e.Series.Count
	}
	if count > 1 {
		return fmt.Sprintf("%s (x%d)", age, count)
	}
	return age
}

// lastSeen returns when an event last occurred. The two event APIs use different fields.
func lastSeen(e corev1.Event) time.Time {
	if e.Series != nil {
		return e.Series.LastObservedTime.Time
	}
	if !e.LastTimestamp.IsZero() {
		return e.LastTimestamp.Time
	}
	if !e.EventTime.IsZero() {
		return e.EventTime.Time
	}
	return e.CreationTimestamp.Time
}
