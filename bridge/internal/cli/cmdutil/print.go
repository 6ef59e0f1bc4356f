package cmdutil

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/proto/logs"
)

// Print writes a message as JSON, as YAML or as a table.
func (o *Options) Print(out io.Writer, m proto.Message, table func(w io.Writer)) error {
	if o.IsMachineReadable() {
		text, err := protojson.MarshalOptions{Multiline: true, EmitUnpopulated: true}.Marshal(m)
		if err != nil {
			return err
		}
		text = logs.JSON(text)
		if o.OutputFormat == "yaml" {
			plain, err := yaml.JSONToYAML(text)
			if err != nil {
				return err
			}
			// Unquoted YAML cannot escape terminal control characters. If the YAML contains any, print the JSON
			// instead, which is also valid YAML.
			if bytes.Equal(logs.JSON(plain), plain) {
				text = bytes.TrimSuffix(plain, []byte("\n"))
			}
		}
		_, err = fmt.Fprintln(out, string(text))
		return err
	}
	var text bytes.Buffer
	w := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	table(w)
	if err := w.Flush(); err != nil {
		return err
	}
	_, err := io.WriteString(out, o.Colorize(out, fitToTerminal(out, output.Sanitize(text.String()))))
	return err
}

// nameOutputAnnotation marks the commands that support "-o name".
const nameOutputAnnotation = "fairlead/output-name"

// WithNameOutput lets a command accept "-o name". The command must print its result with PrintList.
func WithNameOutput(c *cobra.Command) *cobra.Command {
	if c.Annotations == nil {
		c.Annotations = map[string]string{}
	}
	c.Annotations[nameOutputAnnotation] = "true"
	return c
}

// OutputFormats returns the values of --output that a command supports.
func OutputFormats(c *cobra.Command) []string {
	formats := []string{"table", "wide", "json", "yaml"}
	if c.Annotations[nameOutputAnnotation] != "" {
		formats = append(formats, "name")
	}
	return formats
}

func (o *Options) ValidateOutput(c *cobra.Command) error {
	if formats := OutputFormats(c); !slices.Contains(formats, o.OutputFormat) {
		return fmt.Errorf("--output: command %q does not support the format %q; valid formats are %s", c.CommandPath(),
			o.OutputFormat, strings.Join(formats, ", "))
	}
	return nil
}

// PrintList is like Print, but writes the names, one per line, for "-o name".
func (o *Options) PrintList(out io.Writer, m proto.Message, names []string, table func(w io.Writer)) error {
	if o.OutputFormat != "name" {
		return o.Print(out, m, table)
	}
	var text strings.Builder
	for _, name := range names {
		text.WriteString(output.OneLine(name) + "\n")
	}
	_, err := io.WriteString(out, text.String())
	return err
}

// Warnf writes a warning to standard error.
func Warnf(c *cobra.Command, format string, args ...any) {
	fmt.Fprintln(c.ErrOrStderr(), "warning: "+output.Sanitize(fmt.Sprintf(format, args...)))
}

// IsMachineReadable reports whether the output format is JSON or YAML.
func (o *Options) IsMachineReadable() bool {
	return o.OutputFormat == "json" || o.OutputFormat == "yaml"
}

// StatusWriter returns the writer for progress messages. It is standard error if the output is machine-readable.
func (o *Options) StatusWriter(c *cobra.Command) io.Writer {
	if o.IsMachineReadable() {
		return c.ErrOrStderr()
	}
	return c.OutOrStdout()
}

// IsWide reports whether tables include the additional columns of "-o wide".
func (o *Options) IsWide() bool { return o.OutputFormat == "wide" }

// AppendWideCells appends wideCells to cells if the output format is "wide".
func (o *Options) AppendWideCells(cells []string, wideCells ...string) []string {
	if o.IsWide() {
		return append(cells, wideCells...)
	}
	return cells
}
