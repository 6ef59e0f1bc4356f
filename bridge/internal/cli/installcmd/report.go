package installcmd

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/bridge/internal/install/report"
	"github.com/fairlead/fairlead/internal/release"
)

// printSettings prints the settings and the warnings, unless the output is JSON or YAML.
func printSettings(o *cmdutil.Options, out io.Writer, result *report.Report, directory, offlineReason string,
	apply bool) error {
	if o.OutputFormat == "json" || o.OutputFormat == "yaml" {
		return nil
	}
	if result.Context == "" {
		fmt.Fprintf(out, "Did not read a cluster (%s). Check the assumed values.\n\n", output.OneLine(offlineReason))
	} else if apply {
		fmt.Fprintf(out, "Read the cluster of context %q.\n\n", result.Context)
	} else {
		fmt.Fprintf(out, "Read the cluster of context %q. Nothing in it was changed.\n\n", result.Context)
	}
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "SETTING\tVALUE\tSOURCE")
	for _, s := range result.Settings {
		fmt.Fprintf(table, "%s\t%s\t%s\n", s.Name, output.OneLine(s.Value), output.OneLine(s.Source))
	}
	if err := table.Flush(); err != nil {
		return err
	}
	fmt.Fprintln(out)
	printParagraph(out, "", fmt.Sprintf("Wrote %d files for Fairlead %s to %s. Its optional directory has monitoring, "+
		"network policies, and the uninstall Job.", len(result.Files), release.Current().Tag(), directory))
	for _, note := range result.Notes {
		fmt.Fprintln(out)
		printParagraph(out, "", note)
	}
	for _, warning := range result.Warnings {
		fmt.Fprintln(out)
		printParagraph(out, "Warning: ", warning)
	}
	return nil
}

// printResult prints the next steps, or the whole report as JSON or YAML.
func printResult(o *cmdutil.Options, out io.Writer, result *report.Report) error {
	switch o.OutputFormat {
	case "json":
		encoder := json.NewEncoder(out)
		encoder.SetIndent("", "  ")
		encoder.SetEscapeHTML(false)
		return encoder.Encode(result)
	case "yaml":
		content, err := yaml.Marshal(result)
		if err == nil {
			_, err = out.Write(content)
		}
		return err
	}
	fmt.Fprintln(out, "\nNext steps:")
	for i, step := range result.Steps {
		description := step.Description
		if len(step.Commands) > 0 {
			description += ":"
		}
		printParagraph(out, fmt.Sprintf("  %d. ", i+1), description)
		for _, command := range step.Commands {
			fmt.Fprintln(out, "       "+output.OneLine(command))
		}
	}
	return nil
}

// printParagraph prints prefix and text, wrapped at MaxWidth. It indents continuation lines by the width of prefix.
func printParagraph(out io.Writer, prefix, text string) {
	line, empty := prefix, true
	for word := range strings.FieldsSeq(output.OneLine(text)) {
		if !empty && len(line)+1+len(word) > output.MaxWidth {
			fmt.Fprintln(out, line)
			line, empty = strings.Repeat(" ", len(prefix)), true
		}
		if !empty {
			line += " "
		}
		line, empty = line+word, false
	}
	fmt.Fprintln(out, line)
}
