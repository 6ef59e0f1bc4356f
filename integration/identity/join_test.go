package identity

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// testJoin parses the output of "fairlead agent join" as kubectl and kustomize would, and starts an agent with it.
func testJoin(p *fixture) {
	out, err := p.run(p.cli, "--bridge", p.env.Bridges[0].Admin, "--token-file", p.env.Bridges[0].AdminTokenFile,
		"agent", "join", "--account", "prod-eu")
	if err == nil || !strings.Contains(out, "--agent-address: the bridge address is required") ||
		!strings.Contains(out, "agents.advertise") {
		p.t.Errorf("without an address: %v, %s", err, out)
	}
	out, err = p.run(p.cli, "--bridge", p.env.Bridges[0].Admin, "--token-file", p.env.Bridges[0].AdminTokenFile,
		"agent", "join", "--account", "prod-eu", "--agent-address", p.env.Bridges[0].Agents,
		"--registry", "registry.example.com/fairlead")
	must.NoError(p.t, err)
	for _, want := range []string{"helm upgrade --install", "--set token.secretName=fairlead-agent-token",
		`kubectl --context "$AGENT_CONTEXT" apply -k .`, "fairlead token revoke"} {
		if !strings.Contains(out, want) {
			p.t.Errorf("%q is not in\n%s", want, out)
		}
	}
	proxiedOutput, err := p.run(p.cli, "--bridge", p.env.Bridges[0].Admin, "--token-file",
		p.env.Bridges[0].AdminTokenFile,
		"agent", "join", "--account", "prod-eu", "--agent-address", p.env.Bridges[0].Agents, "--proxied")
	must.NoError(p.t, err)
	if !strings.Contains(proxiedOutput, "--set bridge.proxied=true") ||
		strings.Count(proxiedOutput, ", proxied: true}") != 2 {
		p.t.Errorf("an agent behind a proxy would not know that it is: %s", proxiedOutput)
	}
	// The token must not be a command-line argument, because every user of a machine can read arguments.
	token := regexp.MustCompile(`flt_[A-Za-z0-9_-]+`).FindString(out)
	heredoc := ""
	for line := range strings.Lines(out) {
		switch {
		case heredoc != "" && strings.HasPrefix(line, "EOF"):
			heredoc = ""
		case heredoc == "" && strings.Contains(line, token):
			p.t.Errorf("the token is an argument: %s", line)
		case strings.Contains(line, "<<'EOF'"):
			heredoc = line
		}
	}
	var secret struct {
		StringData struct{ Token string } `yaml:"stringData"`
	}
	decodeDocument(p, out, "kind: Secret", &secret)
	var configuration struct{ Data map[string]string }
	decodeDocument(p, out, "kind: ConfigMap", &configuration)
	config := map[string]any{}
	must.NoError(p.t, yaml.Unmarshal([]byte(configuration.Data["fairlead-agent.yml"]), &config))
	a := p.startAgent(p.env.Bridges[0].Agents, func(into map[string]any) {
		for name, value := range section(config, "clouddriver") {
			section(into, "clouddriver")[name] = value
		}
		// This file replaces the mounted Secret.
		section(into, "clouddriver", "auth")["tokenFile"] = writeFile(p.t, p.t.TempDir(),
			"token", []byte(secret.StringData.Token))
	}, "prod-eu")
	a.awaitOutput("msg=attached account=prod-eu")
	expectJoinTranscript(p, out+a.String())
}

// expectJoinTranscript compares the transcript of a first join in testdata/join.md, line by line, with the actual
// output.
func expectJoinTranscript(p *fixture, output string) {
	p.t.Helper()
	page, err := os.ReadFile(filepath.Join("testdata", "join.md"))
	must.NoError(p.t, err)
	_, section, _ := strings.Cut(string(page), "## A first join\n")
	section, _, _ = strings.Cut(section, "\n## ")
	wildcards := strings.NewReplacer("…", `[A-Za-z0-9_-]+`, `bridges\.example\.com:9091`, `\S+`, `spin-clouddriver-7d9f`,
		`\S+`)
	id := regexp.MustCompile(`\b[0-9a-f]{12}\b`)
	lines := 0
	for line := range strings.Lines(section) {
		line, ok := strings.CutPrefix(strings.TrimRight(line, "\n"), "    ")
		if !ok || line == "" || line == "…" || strings.HasPrefix(line, "$ ") {
			continue
		}
		lines++
		pattern := id.ReplaceAllString(wildcards.Replace(regexp.QuoteMeta(line)), "[0-9a-f]{12}")
		index := regexp.MustCompile(pattern).FindStringIndex(output)
		if index == nil {
			p.t.Fatalf("the documentation's line %q was not said, or not in this order; what was left:\n%s", line, output)
		}
		output = output[index[1]:]
	}
	if lines < 15 {
		p.t.Errorf("only %d lines in the documentation", lines)
	}
}

// decodeDocument decodes the last YAML document in out that contains marker.
func decodeDocument(p *fixture, out, marker string, into any) {
	p.t.Helper()
	index := strings.LastIndex(out, marker)
	if index < 0 {
		p.t.Fatalf("no %q in\n%s", marker, out)
	}
	offset := strings.LastIndex(out[:index], "apiVersion")
	text, _, _ := strings.Cut(out[offset:], "\nEOF")
	text, _, _ = strings.Cut(text, "\n---")
	must.NoError(p.t, yaml.Unmarshal([]byte(text), into))
}
