package main

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"
	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/internal/humantime"
	"github.com/fairlead/fairlead/proto/logs"
)

// print writes a message as JSON, as YAML or as a table.
func (o *options) print(out io.Writer, m proto.Message, table func(w io.Writer)) error {
	if o.forPrograms() {
		text, err := protojson.MarshalOptions{Multiline: true, EmitUnpopulated: true}.Marshal(m)
		if err != nil {
			return err
		}
		text = logs.JSON(text)
		if o.output == "yaml" {
			plain, err := yaml.JSONToYAML(text)
			if err != nil {
				return err
			}
			// Outside of quotes YAML has no escapes. What would steer a terminal stays JSON, which is YAML too.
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
	_, err := io.WriteString(out, o.painted(out, legible(text.String())))
	return err
}

// namesAnnotation marks the commands that support "-o name".
const namesAnnotation = "fairlead/output-name"

// withNameOutput lets a command accept "-o name". The command must print its result with printList.
func withNameOutput(c *cobra.Command) *cobra.Command {
	if c.Annotations == nil {
		c.Annotations = map[string]string{}
	}
	c.Annotations[namesAnnotation] = "true"
	return c
}

// outputFormats returns the values of --output that a command supports.
func outputFormats(c *cobra.Command) []string {
	formats := []string{"table", "wide", "json", "yaml"}
	if c.Annotations[namesAnnotation] != "" {
		formats = append(formats, "name")
	}
	return formats
}

func (o *options) checkOutput(c *cobra.Command) error {
	if formats := outputFormats(c); !slices.Contains(formats, o.output) {
		return fmt.Errorf("--output: command %q does not support the format %q; valid formats are %s", c.CommandPath(),
			o.output, strings.Join(formats, ", "))
	}
	return nil
}

// printList is like print, but writes the names, one per line, for "-o name".
func (o *options) printList(out io.Writer, m proto.Message, names []string, table func(w io.Writer)) error {
	if o.output != "name" {
		return o.print(out, m, table)
	}
	var text strings.Builder
	for _, name := range names {
		text.WriteString(oneLine(name) + "\n")
	}
	_, err := io.WriteString(out, text.String())
	return err
}

// namesOf returns the name of each item.
func namesOf[T any](items []T, name func(T) string) []string {
	names := make([]string, len(items))
	for i, item := range items {
		names[i] = name(item)
	}
	return names
}

// warnf writes a warning to standard error.
func warnf(c *cobra.Command, format string, args ...any) {
	fmt.Fprintln(c.ErrOrStderr(), "warning: "+legible(fmt.Sprintf(format, args...)))
}

// forPrograms tells whether standard output is JSON or YAML.
func (o *options) forPrograms() bool { return o.output == "json" || o.output == "yaml" }

// notes is where a command says how far it is: not among what a program reads.
func (o *options) notes(c *cobra.Command) io.Writer {
	if o.forPrograms() {
		return c.ErrOrStderr()
	}
	return c.OutOrStdout()
}

// wide tells whether a table shows more columns.
func (o *options) wide() bool { return o.output == "wide" }

// withMore adds the cells of a wide table.
func (o *options) withMore(cells []string, more ...string) []string {
	if o.wide() {
		return append(cells, more...)
	}
	return cells
}

// row writes the cells of a table's row; an empty one shows as a dash.
func row(w io.Writer, cells ...string) {
	for i, c := range cells {
		// A cell is one line without tabs, or the table breaks, and without what steers a terminal: much of it is what
		// agents say.
		if cells[i] = oneLine(c); cells[i] == "" {
			cells[i] = "-"
		}
	}
	fmt.Fprintln(w, strings.Join(cells, "\t"))
}

// oneLine returns text as a single line without terminal control characters.
func oneLine(text string) string { return strings.Join(strings.Fields(strings.Map(shown, text)), " ") }

// legible is a text of several lines without what steers a terminal: agents, clusters and the database have their say
// in it.
func legible(text string) string {
	return strings.Map(shown, strings.ReplaceAll(text, "\r", ""))
}

// shown replaces characters that a terminal does not show but obeys.
func shown(r rune) rune {
	if unicode.IsSpace(r) || unicode.IsPrint(r) {
		return r
	}
	return utf8.RuneError
}

// ago is how long ago something was, in words for a table.
func ago(t *timestamppb.Timestamp, now time.Time) string {
	if t == nil {
		return ""
	}
	return humantime.Ago(t.AsTime(), now)
}

// until is how far in the future something is.
func until(t *timestamppb.Timestamp, now time.Time) string {
	if t == nil {
		return "never"
	}
	if left := t.AsTime().Sub(now); left > 0 {
		return "in " + humantime.Rounded(left)
	}
	return "expired"
}

// some shows a few items of a list.
func some(list []string) string {
	const shown = 5
	if len(list) <= shown {
		return strings.Join(list, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(list[:shown], ", "), len(list)-shown)
}
