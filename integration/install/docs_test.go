package install

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// guides are the pages whose commands are run, each page from its first block to its last.
var guides = []string{"docs/install.md", "docs/own-bridges.md", "docs/high-availability.md", "halyard/README.md",
	operatorGuide, "docs/upgrade.md"}

// commands are a page's blocks for a shell that are to be run; each other one says why it is not.
func commands(page, text string) (blocks []string, err error) {
	var line, mark string
	in, run := false, false
	var block strings.Builder
	for next := range strings.Lines(text) {
		line = strings.TrimRight(next, "\n")
		switch {
		case in && line == "```":
			if run {
				blocks = append(blocks, block.String())
			}
			in = false
		case in:
			block.WriteString(next)
		case line == "```sh":
			reason, isReason := strings.CutPrefix(mark, "<!-- not run: ")
			run = mark == "<!-- run -->"
			if !run && (!isReason || strings.TrimSuffix(reason, "-->") == "") {
				return nil, fmt.Errorf(
					"%s: a block of commands after %q says neither <!-- run --> nor <!-- not run: why -->", page, mark)
			}
			in = true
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

func TestEachBlockOfCommandsIsRunOrSaysWhyNot(t *testing.T) {
	run := 0
	for _, page := range guides {
		text := read(t, filepath.Join("../..", page))
		blocks, err := commands(page, text)
		must.NoError(t, err)
		run += len(blocks)
	}
	// A block that loses its marker or its fence would otherwise silently stop being tested.
	if run != 12 {
		t.Errorf("the guides have %d blocks marked <!-- run -->, want 12", run)
	}
	for _, text := range []string{"```sh\nrm -rf /\n```\n", "<!-- not run: -->\n```sh\na\n```\n",
		"<!-- run -->\n\nText.\n```sh\na\n```\n"} {
		if _, err := commands("page", text); err == nil {
			t.Errorf("accepted: %s", text)
		}
	}
}

// TestNobodyAppliesAnAddressOfOurs has each block that fetches a manifest with a database's address end before it is
// applied, so that people can write their own.
func TestNobodyAppliesAnAddressOfOurs(t *testing.T) {
	fetches := regexp.MustCompile(`(?:githubusercontent\.com/fairlead/fairlead/v[0-9.]+|cp -r fairlead-source)/(\S+)`)
	found := 0
	for _, page := range guides {
		for _, block := range regexp.MustCompile("(?s)\n```sh\n.*?\n```\n").FindAllString(read(t,
			filepath.Join("../..", page)), -1) {
			for _, fetched := range fetches.FindAllStringSubmatch(block, -1) {
				file := filepath.Join("../..", fetched[1])
				if filepath.Ext(file) == "" {
					file += "/bridge.yml"
				}
				if !strings.Contains(read(t, file), "@tcp(mysql:3306)/") {
					continue
				}
				found++
				if strings.Contains(block, "kubectl apply") {
					t.Errorf("%s: %s is applied with the address that it has:%s", page, fetched[1], block)
				}
			}
		}
	}
	if found < 2 {
		t.Errorf("%d blocks fetch a manifest with a database's address, want two at least", found)
	}
}

// documentation runs the guides.
func (x *agentWorld) documentation(t *testing.T) {
	x.shell(t, "kubectl -n spinnaker delete secret fairlead-keys --ignore-not-found")
	for _, page := range guides {
		if page == operatorGuide {
			continue // x.operator has run it, for both operators
		}
		blocks, err := commands(page, read(t, filepath.Join("../..", page)))
		must.NoError(t, err)
		script := "export DATABASE_PASSWORD=secret RELEASE=prod-us BRIDGES=" + x.bridge.Agents +
			" ACCOUNT=onefile\n" + strings.Join(blocks, "\n")
		t.Logf("%s: %d blocks\n%s", page, len(blocks), x.shell(t, here(t, script)))
	}
	for _, wanted := range []string{"prod-us", "join-"} {
		if !strings.Contains(x.shell(t, "kubectl get deployment -A; kubectl -n fairlead get configmap -o yaml"),
			wanted) {
			t.Errorf("no trace of %s in the cluster", wanted)
		}
	}
	if names := accountNames(t, x.admin); strings.Contains(strings.Join(names, " "), "onefile") {
		t.Errorf("the account that the guide removes is there: %v", names)
	}
}
