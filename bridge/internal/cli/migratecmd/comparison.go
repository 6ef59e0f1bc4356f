package migratecmd

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/bridge/internal/migrate/handover"
	"github.com/fairlead/fairlead/internal/english"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// comparisonBatchSize keeps each request short, so that the command can show its progress.
const comparisonBatchSize = 2 * handover.MaxConcurrentComparisons

// compareReadyAccounts replaces the ready steps of a plan with steps that the bridge has compared.
func (d *migrationClient) compareReadyAccounts(scope *adminv1.MigrationScope,
	plan *adminv1.PlanMigrationResponse) error {
	defer func() { d.opts.ProgressMessage = "" }()
	var names []string
	for _, s := range plan.GetSteps() {
		// Armory can still serve an account that a Fairlead agent has in its configuration.
		mayAwaitPluginSwitch := s.GetVerdict() == "here" && !scope.GetClouddriver()
		if s.GetVerdict() == "ready" || mayAwaitPluginSwitch {
			names = append(names, s.GetAccount())
		}
	}

	compared := 0
	for batch := range slices.Chunk(names, comparisonBatchSize) {
		d.opts.ProgressMessage = fmt.Sprintf("comparing accounts with their agents (%d of %d)", compared, len(names))
		request := proto.CloneOf(scope)
		request.Compare = true
		request.Only = batch
		response, err := d.fetchPlan(request)
		if err != nil {
			return err
		}
		replaceSteps(plan, batch, response.GetSteps())
		compared += len(batch)
		if len(names) > comparisonBatchSize {
			fmt.Fprintf(d.cmd.ErrOrStderr(), "%d of %d accounts compared.\n", compared, len(names))
		}
	}
	return nil
}

// replaceSteps replaces the steps of the named accounts. An account without a new step no longer exists.
func replaceSteps(plan *adminv1.PlanMigrationResponse, names []string, steps []*adminv1.MigrationStep) {
	plan.Steps = slices.DeleteFunc(plan.GetSteps(), func(s *adminv1.MigrationStep) bool {
		return slices.Contains(names, s.GetAccount())
	})
	plan.Steps = append(plan.Steps, steps...)
	slices.SortFunc(plan.GetSteps(), func(a, b *adminv1.MigrationStep) int {
		return strings.Compare(a.GetAccount(), b.GetAccount())
	})
}

// printComparisons prints what was checked, and the differences. Accounts with the same result share one section.
func printComparisons(w io.Writer, steps []*adminv1.MigrationStep) {
	var dryRuns, reviews int
	var sections []string
	accounts := map[string][]string{}
	for _, s := range steps {
		dryRuns += int(s.GetComparison().GetDryRuns())
		reviews += int(s.GetComparison().GetAccessReviews())
		section := formatComparison(s.GetComparison())
		if section == "" {
			continue
		}
		if accounts[section] == nil {
			sections = append(sections, section)
		}
		accounts[section] = append(accounts[section], output.OneLine(s.GetAccount()))
	}

	if reviews > 0 {
		fmt.Fprintf(w, "The agents passed %s, and ran %s.\n", english.Pluralize(dryRuns, "dry run"),
			english.Pluralize(reviews, "access review"))
	}
	for _, section := range sections {
		fmt.Fprintf(w, "\n%s:\n%s", strings.Join(accounts[section], ", "), section)
	}
}

func formatComparison(c *adminv1.HandoverComparison) string {
	var text strings.Builder
	var blockers []string
	var others, fixedByValues []*adminv1.HandoverDifference
	for _, d := range c.GetDifferences() {
		isAccess := d.GetSubject() == handover.SubjectAccess || d.GetSubject() == handover.SubjectGainedAccess
		if isAccess && !d.GetApproved() {
			fixedByValues = append(fixedByValues, d)
		} else {
			others = append(others, d)
		}
	}

	differences := slices.Concat(others, fixedByValues) // The RBAC values follow the last difference.
	for i, d := range differences {
		subject := output.OneLine(d.GetSubject())
		if d.GetApproved() {
			fmt.Fprintf(&text, "  %s (approved): %s\n", subject, output.OneLine(d.GetMessage()))
			continue
		}
		blockers = append(blockers, subject)
		fmt.Fprintf(&text, "  %s: %s\n", subject, output.OneLine(d.GetMessage()))
		sharesFixWithNext := i+1 < len(differences) && differences[i+1].GetFix() == d.GetFix()
		if !sharesFixWithNext {
			fmt.Fprintf(&text, "    Fix: %s.\n", output.OneLine(d.GetFix()))
		}
	}

	if len(fixedByValues) > 0 {
		for line := range strings.Lines(output.Sanitize(c.GetRbacValues())) {
			text.WriteString("      " + line)
		}
	}
	for _, warning := range c.GetWarnings() {
		fmt.Fprintf(&text, "  Warning: %s\n", output.OneLine(warning))
	}
	if len(blockers) > 0 {
		slices.Sort(blockers)
		blockers = slices.Compact(blockers)
		fmt.Fprintf(&text, "  To move anyway, add --approve %s.\n", strings.Join(blockers, ","))
	}
	if slices.Contains(blockers, handover.SubjectGainedAccess) {
		text.WriteString("  Everyone who can use the account would then have the gained access.\n")
	}
	return text.String()
}
