package config

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "regenerate the documentation and golden files")

const pageHeader = "# Agent configuration\n\n" +
	"Specify the configuration file with `fairlead-agent --config FILE`. Without the flag, the agent looks for `fairlead-agent.yml` in `/opt/fairlead/config` and `/opt/armory/config`, for `/opt/armory/config/armory-agent.yml`, and for `/opt/spinnaker/config/kubesvc.yml`.\n" +
	"A file with the suffix `-local`, such as `fairlead-agent-local.yml`, overrides settings in the main file. Run `fairlead-agent config check` to validate the configuration.\n\n" +
	"An Armory Scale Agent configuration works [unchanged](../guides/migrate-from-armory.md#2-install-fairlead-agents). Unknown settings are rejected. If one account is invalid, the agent rejects that account and serves the others.\n\n" +
	"You can keep the enrollment token and the CA pin out of the configuration file. Set the environment variables `FAIRLEAD_TOKEN` and `FAIRLEAD_PIN`, or mount a Secret with the keys `token` and `pin` at `/etc/fairlead/token`.\n\n" +
	"A minimal configuration:\n\n" +
	"    clouddriver:\n" +
	"      grpc: bridge.spinnaker.example.com:9091\n" +
	"      tls: {pin: \"sha256:…\"}                      # CA pin from `fairlead status`\n" +
	"      auth: {tokenFile: /opt/armory/token}        # from `fairlead token create --accounts prod-eu`\n" +
	"    kubernetes:\n" +
	"      accounts:\n" +
	"        - name: prod-eu\n" +
	"          serviceAccount: true\n" +
	"\n## Outbound proxy\n\n" +
	"Agents, bridges and the CLI read `HTTPS_PROXY` and `NO_PROXY`, in upper or lower case, as kubectl does. An invalid URL is an error.\n\n" +
	"    HTTPS_PROXY=https://svc:p%40ss@proxy.example.com:3128    # http (the default), https, socks5 or socks5h\n" +
	"    NO_PROXY=.corp.example.com,registry.example.com:443,10.0.0.0/8\n" +
	"    SSL_CERT_FILE=/etc/proxy/ca.crt                          # if an https proxy has a private CA\n\n" +
	"The proxy resolves host names, so a CIDR in `NO_PROXY` matches only IP addresses. Only `https` encrypts the proxy's password.\n" +
	"For an API server, the kubeconfig's `proxy-url` takes precedence, and its `certificate-authority` must also verify an `https` proxy.\n"

// pageSections are the tables of the page. A key belongs to the first section whose prefix matches.
var pageSections = []struct{ title, prefix, note string }{
	{"Bridges: `clouddriver`", "clouddriver.", ""},
	{"Accounts: `kubernetes.accounts`", "kubernetes.accounts[].", "These settings apply to each account and have the same meaning as in Clouddriver. " +
		"A moved account [inherits the built-in account's settings](accounts.md#inherited-settings) instead of these defaults."},
	{"Secrets: `secrets`", "secrets.", "See [Credentials](credentials.md) for examples."},
	{"Other settings", "", ""},
}

// TestConfigurationPage_IsUpToDate generates the reference page from the known keys and compares it with the committed
// page.
func TestConfigurationPage_IsUpToDate(t *testing.T) {
	tables, ignored := make([]strings.Builder, len(pageSections)), []string(nil)
	docs := keyDocs()
	walkLeafKeys("", knownKeys(), func(path string, k keySpec) {
		if k.unsafeKeyWarning+k.obsoleteReason != "" {
			ignored = append(ignored, "`"+path+"`")
			return
		}
		m, ok := docs[path]
		if !ok {
			t.Errorf("%s: missing from keyDocs", path)
		}
		delete(docs, path)
		description := m.description
		if k.allowsReference && !strings.Contains(description, "reference") {
			description += " Accepts a [secret reference](credentials.md)."
		}
		index := slices.IndexFunc(pageSections, func(g struct{ title, prefix, note string }) bool {
			return strings.HasPrefix(path, g.prefix)
		})
		fmt.Fprintf(&tables[index], "| `%s` | %s | %s |\n", path, m.defaultValue, description)
	})
	for path := range docs {
		t.Errorf("%s: in keyDocs, but not a supported key", path)
	}
	var page strings.Builder
	page.WriteString(pageHeader)
	for i, g := range pageSections {
		fmt.Fprintf(&page, "\n## %s\n\n", g.title)
		if g.note != "" {
			page.WriteString(g.note + "\n\n")
		}
		page.WriteString("| Setting | Default | Description |\n|---|---|---|\n" + tables[i].String())
	}
	page.WriteString("\n## Ignored settings\n\nThe agent accepts these settings for compatibility with the Armory Scale Agent and Clouddriver, but they have no effect. " +
		"Run `fairlead-agent config check` to see what replaces each setting.\n\n" + strings.Join(ignored, ", ") + ".\n")
	file := filepath.Join("..", "..", "..", "docs", "reference/agent-configuration.md")
	if *update {
		if err := os.WriteFile(file, []byte(page.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if string(got) != page.String() {
		t.Error("docs/reference/agent-configuration.md is out of date; run go test ./agent/internal/config -update")
	}
}

// walkLeafKeys calls visit for each leaf key, in sorted order.
func walkLeafKeys(path string, all map[string]keySpec, visit func(string, keySpec)) {
	for _, name := range slices.Sorted(maps.Keys(all)) {
		k, full := all[name], path+name
		if len(k.children) == 0 || k.obsoleteReason != "" {
			visit(full, k)
			continue
		}
		if k.valueType == typeMappingList {
			full += "[]"
		}
		walkLeafKeys(full+".", k.children, visit)
	}
}
