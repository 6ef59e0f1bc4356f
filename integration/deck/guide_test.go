package deck

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/integration/internal/orca"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

const (
	guidePath     = "../../docs/groups/pipeline.md"
	openStatus    = ".execution.show-details " + executionStatus
	stageHeading  = ".pipeline-stage-config-heading"
	pipelinesLink = `a[href*="/` + application + `/executions"]`
)

// TestGuide_ReleasesWithPipeline follows the guide in Deck, with the guide's group and manifest.
func TestGuide_ReleasesWithPipeline(t *testing.T) {
	var definition object
	must.NoError(t, yaml.Unmarshal([]byte(readExample(t, "accounts:")), &definition))
	manifest := readExample(t, "apiVersion:")
	f := newFixture(t, definition)
	f.deleteOldRelease()
	f.deletePipeline()
	f.wait(func(ctx context.Context) error { // Deck reads Gate's cached accounts only once.
		accounts, err := f.Gate.REST(testenv.DeveloperUser).Accounts(ctx)
		if err == nil && !slices.Contains(accounts, group) {
			return fmt.Errorf("%s is not among Gate's accounts %v", group, accounts)
		}
		return err
	})

	b := f.browse(withPlugin, "/executions")
	b.do(chromedp.EmulateViewport(1440, 1500)) // Each picture must fit without scrolling.
	b.click("a", "Configure a new pipeline")
	b.do(chromedp.SendKeys(chromedp.CSS(".modal input.form-control"), pipelineName))
	b.click(".modal button", "Create")
	b.openEditor()
	b.click("button", "Add stage")
	b.click(stageHeading+" :is(.select2-choice, .Select-arrow-zone)", "")
	b.click(".stage-choice", "Deploy (Manifest)")
	b.expect(".Select-control", "Select...")
	b.click(".Select-arrow-zone:not("+stageHeading+" *)", "")
	b.click(".Select-option, .VirtualizedSelectOption", group)
	b.expect(groupPreview, group+" is a group of 4 clusters in 3 waves")
	b.saveManifest(manifest)
	b.saveCropped("pipeline-editor", groupPreview+", .ace_line")

	b.runSavedPipeline()
	b.expect(rolloutCard, "4 of 4 clusters changed", "Complete", "4 clusters to create")
	b.expect(openStatus, orca.Succeeded)
	b.click(`a[href*="/`+application+`/clusters"]`, "")
	for _, member := range members {
		b.expect(".rollup-entry", strings.ToUpper(member)+" in "+group+" deployment web 2 : 100%")
	}
	b.saveCropped("pipeline-clusters", ".rollup-entry")

	b.releaseManifest(strings.ReplaceAll(manifest, oldImage, newImage))
	b.expect(rolloutCard, "2 of 4 clusters changed", "Wave 2 of 3: soaking", oldImage, newImage)
	b.saveCropped("pipeline-running", stageTabs+" li, "+rolloutCard)
	b.expect(openStatus, orca.Succeeded)

	b.releaseManifest(strings.ReplaceAll(manifest, oldImage, "example.com/web:missing"))
	b.expect(openStatus, orca.Terminal)
	b.expect(rolloutCard, "1 of 4 clusters changed, 1 restored", "Rolled back", "cannot pull image", "3 Not started")
	b.saveCropped("pipeline-failed", stageTabs+" li, "+rolloutCard)
	b.click(stageTabs+" a", "Deploy Status")
	b.expect(stageError, "Cause", "cannot pull image", "Outcome")
	b.inspect("guide")
	f.awaitImage(newImage, members...)
}

// readExample returns the guide's code block that starts with prefix.
func readExample(t *testing.T, prefix string) string {
	t.Helper()
	guide, err := os.ReadFile(guidePath)
	must.NoError(t, err)
	_, rest, found := strings.Cut(string(guide), "\n\n    "+prefix)
	if !found {
		t.Fatalf("%s has no code block that starts with %q", guidePath, prefix)
	}
	block, _, _ := strings.Cut(rest, "\n\n")
	return prefix + strings.ReplaceAll(block, "\n    ", "\n")
}

func (f *fixture) deleteOldRelease() {
	f.t.Helper()
	for _, member := range members {
		client, err := f.Kube(f.clusterIndex(member))
		must.NoError(f.t, err)
		must.NoError(f.t, client.AppsV1().Deployments(namespace).Delete(f.t.Context(), "web", metav1.DeleteOptions{}))
		must.NoError(f.t, client.CoreV1().Services(namespace).Delete(f.t.Context(), "web", metav1.DeleteOptions{}))
	}
}

// openEditor waits for the editor of a new pipeline. Deck 2026.3 stays in the list after the first pipeline is created.
func (b *browser) openEditor() {
	b.t.Helper()
	b.wait(func(context.Context) error {
		if text, err := b.text("button"); err != nil || strings.Contains(text, "Add stage") {
			return err
		}
		_, err := run(b, chromedp.Evaluate[chromedp.Void](`clickFirst(".execution-group a", "Configure")`))
		return errors.Join(errors.New("the editor is not open"), err)
	})
}

// saveManifest pastes a manifest into the open stage, and saves the pipeline.
func (b *browser) saveManifest(manifest string) {
	b.t.Helper()
	b.wait(func(context.Context) error {
		_, err := run(b, chromedp.Evaluate[chromedp.Void](fmt.Sprintf(
			`{ const {editor} = findVisible(".ace_editor")[0].env; editor.selectAll(); editor.onPaste(%q) }`,
			manifest)))
		return err
	})
	b.click("button", "Save Changes")
	b.expect(".btn-link", "In sync with server")
}

// runSavedPipeline leaves the editor, starts the pipeline, and opens the new execution.
func (b *browser) runSavedPipeline() {
	b.t.Helper()
	b.click(pipelinesLink, "Pipelines")
	b.click(".execution-group a", "Start Manual Execution")
	b.click(".modal button[type=submit]", "Run")
	b.click(".execution:has(.execution-marker-running) a", "Execution Details")
}

// releaseManifest replaces the manifest of the pipeline's stage, and runs the pipeline.
func (b *browser) releaseManifest(manifest string) {
	b.t.Helper()
	b.click(pipelinesLink, "Pipelines")
	b.click(".execution-group a", "Configure")
	b.click(".pipeline-graph .label-body a", "Deploy (Manifest)")
	b.saveManifest(manifest)
	b.runSavedPipeline()
}
