package diffcmd

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/internal/english"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// maxNamedAccounts limits the accounts that one line names, unless the output is wide.
const maxNamedAccounts = 5

// Print prints a diff with one line for each changed field. noun is what the diff shows, such as "drift". If wide is
// true, Print names all accounts and also lists the unchanged resources.
func Print(w io.Writer, m *adminv1.Diff, noun string, wide bool) {
	p, unchanged := printer{w: w, report: diff.FromProto(m), wide: wide}, 0
	for _, resource := range p.report.Resources {
		if resource.IsUnchanged() {
			if unchanged++; !wide {
				continue
			}
		}
		p.printLine(0, diff.FormatRef(resource.Ref))
		for _, v := range resource.Variants {
			p.printVariant(v)
		}
		fmt.Fprintln(w)
	}
	if len(p.report.NotCompared) > 0 {
		p.printLine(0, "Not checked:")
		for _, v := range p.report.NotCompared {
			p.printLine(1, p.formatAccounts(v, true)+": "+v.Reason())
		}
		fmt.Fprintln(w)
	}
	p.printTotals(noun, unchanged)
}

type printer struct {
	w      io.Writer
	report *diff.Report
	wide   bool
}

func (p printer) printLine(depth int, text string) {
	fmt.Fprintln(p.w, strings.Repeat("  ", depth)+diff.Sanitize(text))
}

func (p printer) printVariant(v diff.Variant) {
	heading, details := p.formatAccounts(v, !p.report.IsMajority(v))+":", v.Details()
	switch {
	case v.Action == diff.Unknown:
		p.printLine(1, heading+" not checked: "+v.Note)
		return
	case len(details) <= 1:
		p.printLine(1, heading+" "+v.Summary())
		return
	case v.Also:
		heading += " also"
	case v.Action != diff.Updated:
		heading += " " + string(v.Action)
	}
	if v.Note != "" && !v.Also {
		heading += " [" + v.Note + "]"
	}
	p.printLine(1, heading)
	for _, line := range details {
		p.printLine(2, line)
	}
}

// formatAccounts counts the accounts of a variant, and also names them if named is true or the output is wide.
func (p printer) formatAccounts(v diff.Variant, named bool) string {
	count, names := english.Pluralize(v.AccountCount, "cluster"), v.Accounts
	if !p.wide {
		if !named {
			return count
		}
		names = names[:min(len(names), maxNamedAccounts)]
	}
	return count + " (" + english.PartialList(names, len(names), v.AccountCount) + ")"
}

func (p printer) printTotals(noun string, unchanged int) {
	r := p.report
	if r.OmittedResources > 0 {
		fmt.Fprintf(p.w, "Not shown: %s.\n", english.Pluralize(r.OmittedResources, "more resource"))
	}
	compared := r.AccountCount
	for _, v := range r.NotCompared {
		compared -= v.AccountCount
	}
	resources := english.Pluralize(len(r.Resources)+r.OmittedResources, "resource")
	switch clusters := english.Pluralize(r.AccountCount, "cluster"); {
	case !r.HasChanges && !r.Incomplete:
		fmt.Fprintf(p.w, "No %s in %s (%s).\n", noun, clusters, resources)
	case compared == 0:
		fmt.Fprintf(p.w, "Checked 0 of %s.\n", clusters)
	default:
		fmt.Fprintf(p.w, "Checked %d of %s; %d of %s unchanged%s.\n", compared, clusters, unchanged, resources,
			p.formatUnchecked())
	}
}

// formatUnchecked returns a suffix that counts the resources with an unknown result in any cluster.
func (p printer) formatUnchecked() string {
	count := 0
	for _, resource := range p.report.Resources {
		if slices.ContainsFunc(resource.Variants, func(v diff.Variant) bool { return v.Action == diff.Unknown }) {
			count++
		}
	}
	if count == 0 {
		return ""
	}
	return fmt.Sprintf(", %d not checked", count)
}
