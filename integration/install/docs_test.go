package install

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

const (
	installReference = "docs/reference/installation.md"
	upgradeGuide     = "docs/guides/upgrade.md"
)

// guides lists the pages whose commands the tests run, in page order.
var guides = []string{installGuide, installReference, "docs/guides/production.md", "halyard/README.md",
	operatorGuide, upgradeGuide}

// runnableBlocks returns the shell blocks of a page that are marked to be run. It returns an error if any other block
// lacks a reason for not being run.
func runnableBlocks(page, text string) (blocks []string, err error) {
	var line, mark string
	inBlock, run := false, false
	var block strings.Builder
	for next := range strings.Lines(text) {
		line = strings.TrimRight(next, "\n")
		switch {
		case inBlock && line == "```":
			if run {
				blocks = append(blocks, block.String())
			}
			inBlock = false
		case inBlock:
			block.WriteString(next)
		case line == "```sh":
			reason, isReason := strings.CutPrefix(mark, "<!-- not run: ")
			run = mark == "<!-- run -->"
			if !run && (!isReason || strings.TrimSuffix(reason, "-->") == "") {
				return nil, fmt.Errorf(
					"%s: a block of commands after %q says neither <!-- run --> nor <!-- not run: why -->", page, mark)
			}
			inBlock = true
			block.Reset()
		case strings.HasPrefix(line, "```"):
			return nil, fmt.Errorf("%s: a block %q: commands are \"sh\", other text is indented", page, line)
		}
		if strings.TrimSpace(line) != "" {
			mark = line
		}
	}
	return blocks, nil
}

func TestGuides_MarkEveryCommandBlock(t *testing.T) {
	run := 0
	for _, page := range guides {
		text := readFile(t, filepath.Join("../..", page))
		blocks, err := runnableBlocks(page, text)
		must.NoError(t, err)
		run += len(blocks)
	}
	// A block that loses its marker or its fence would otherwise silently stop being tested.
	if run != 8 {
		t.Errorf("the guides have %d blocks marked <!-- run -->, want 8", run)
	}
	if _, rest := splitInstallGuide(t); len(rest) == 0 {
		t.Errorf("%s has no Helm commands to run", installReference)
	}
	for _, text := range []string{"```sh\nrm -rf /\n```\n", "<!-- not run: -->\n```sh\na\n```\n",
		"<!-- run -->\n\nText.\n```sh\na\n```\n"} {
		if _, err := runnableBlocks("page", text); err == nil {
			t.Errorf("accepted: %s", text)
		}
	}
}

// splitInstallGuide returns the commands of the five steps of an installation, and the commands that follow them. The
// guide has three steps. The reference has the two that add a cluster, and the rest.
func splitInstallGuide(t *testing.T) (steps, rest []string) {
	t.Helper()
	steps, err := runnableBlocks(installGuide, readFile(t, filepath.Join("../..", installGuide)))
	must.NoError(t, err)
	before, after, _ := strings.Cut(readFile(t, filepath.Join("../..", installReference)), "\n### Helm and kustomize\n")
	joinSteps, err := runnableBlocks(installReference, before)
	must.NoError(t, err)
	rest, err = runnableBlocks(installReference, after)
	must.NoError(t, err)
	if len(steps) != 3 || len(joinSteps) != 2 {
		t.Fatalf("%s has %d steps and %s has %d, want 3 and 2", installGuide, len(steps), installReference,
			len(joinSteps))
	}
	return append(steps, joinSteps...), rest
}

// testGuides runs the guides, except for the five steps that the quickstart tests run.
func (x *fixture) testGuides(t *testing.T) {
	// The chart in the working tree stands in for the one that "make push" publishes.
	chart, err := filepath.Abs(chartDirectory)
	must.NoError(t, err)
	useLocalChart := strings.NewReplacer(`"oci://$REGISTRY/charts/fairlead-agent"`,
		chart+" --set image.repository=$REGISTRY/fairlead-agent --set image.tag=test")
	for _, page := range guides {
		blocks, err := runnableBlocks(page, readFile(t, filepath.Join("../..", page)))
		must.NoError(t, err)
		switch page {
		case installGuide:
			continue
		case installReference:
			_, blocks = splitInstallGuide(t)
		case upgradeGuide:
			// The guide removes all accounts before it shows how to remove one.
			slices.Reverse(blocks)
		}
		script := "export REGISTRY=" + testRegistry + " RELEASE=prod-us BRIDGES=" + x.bridge.Agents +
			" ACCOUNT=onefile\n" + strings.Join(blocks, "\n")
		t.Logf("%s: %d blocks\n%s", page, len(blocks), x.shell(t, useLocalChart.Replace(script)))
	}
	if !strings.Contains(x.shell(t, "kubectl -n fairlead get deployment"), "prod-us") {
		t.Error("the guide's Helm release has no Deployment")
	}
	if names := accountNames(t, x.admin); strings.Contains(strings.Join(names, " "), "onefile") {
		t.Errorf("the account that the guide removes still exists: %v", names)
	}
}
