package integration

import (
	"os"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestGovulncheck_FailsOnCalledVulnerability(t *testing.T) {
	c := newCheckout(t)
	database := "VULNDB=file://" + c.path("images/integration/testdata/vulndb")
	out, err := c.command(t, "make", "govulncheck", database).CombinedOutput()
	if err == nil {
		t.Error("make govulncheck succeeded")
	}
	wantContains(t, string(out), "GO-0000-0001", "cobra.Command.AddCommand")
}

func TestLintWorkflows_FailsOnInvalidWorkflow(t *testing.T) {
	c := newCheckout(t)
	must.NoError(t, os.MkdirAll(c.path(".github/workflows"), 0o755))
	const workflow = "on: push\njobs:\n  test:\n    runs-on: ubuntu-latest\n    steps:\n      - "
	must.NoError(t, os.WriteFile(c.path(".github/workflows/test.yml"), []byte(workflow+"run: make\n"), 0o644))
	c.run(t, "make", "lint-workflows")
	must.NoError(t, os.WriteFile(c.path(".github/workflows/test.yml"), []byte(workflow+"ran: make\n"), 0o644))
	out, err := c.command(t, "make", "lint-workflows").CombinedOutput()
	if err == nil {
		t.Error("make lint-workflows succeeded")
	}
	wantContains(t, string(out), ".github/workflows/test.yml:6:")
}
