package migratecmd

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/profile"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/configcmd"
	"github.com/fairlead/fairlead/bridge/internal/install/armory/settings"
	"github.com/fairlead/fairlead/bridge/internal/migrate/definitions"
	"github.com/fairlead/fairlead/internal/glob"
	"github.com/fairlead/fairlead/internal/safeyaml"
	"github.com/fairlead/fairlead/internal/textfile"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// readAgentAccounts reads the accounts in an agent configuration. If inline is set, accounts with a kubeconfigFile are
// converted to definitions that embed the file.
func readAgentAccounts(file string, inline bool) ([]*adminv1.MigrationEntry, error) {
	content, err := textfile.ReadFile(file)
	if err != nil {
		return nil, cmdutil.NewError(cmdutil.ExitUsage, "--agent-config: "+err.Error())
	}
	var parsed struct {
		ZoneID     string `yaml:"zoneId"`
		Kubernetes struct {
			Accounts []map[string]any `yaml:"accounts"`
		} `yaml:"kubernetes"`
	}
	if err := safeyaml.Unmarshal(content, &parsed); err != nil {
		return nil, cmdutil.NewError(cmdutil.ExitUsage, fmt.Sprintf("--agent-config: %s is not a valid agent configuration: %v", file, err))
	}
	var entries []*adminv1.MigrationEntry
	for i, account := range parsed.Kubernetes.Accounts {
		name, _ := account["name"].(string)
		if name == "" {
			return nil, cmdutil.NewError(cmdutil.ExitUsage, fmt.Sprintf("--agent-config: %s: kubernetes.accounts[%d] has no name", file,
				i))
		}
		e := &adminv1.MigrationEntry{File: file, Name: name, Zone: parsed.ZoneID, Settings: encodeSettings(account)}
		if inline {
			e.Definition, e.Problem = toDynamicAccountDefinition(account)
		}
		entries = append(entries, e)
	}
	return entries, nil
}

// encodeSettings returns the settings that a plan compares, as JSON. It returns "" if they cannot be encoded, and the
// plan then reports them as unknown.
func encodeSettings(account map[string]any) string {
	selected := map[string]any{}
	for key, value := range account {
		for _, name := range definitions.SettingNames() {
			if strings.EqualFold(key, name) {
				selected[name] = value
			}
		}
	}
	text, err := json.Marshal(selected)
	if err != nil {
		return ""
	}
	return string(text)
}

// toDynamicAccountDefinition converts an account from an agent configuration to a dynamic account definition that
// embeds the kubeconfig. If the conversion fails, problem explains why. The bridge validates the definition.
func toDynamicAccountDefinition(account map[string]any) (definition, problem string) {
	if inCluster, _ := account["serviceAccount"].(bool); inCluster {
		return "", "" // The account is the agent's own cluster, so the agent keeps declaring it.
	}
	file, _ := account["kubeconfigFile"].(string)
	if file == "" {
		file, _ = account["kubeConfigFile"].(string)
	}
	if file == "" {
		return "", "kubeconfigFile is not set, so there is no kubeconfig to send to agents"
	}
	content, err := textfile.ReadFile(file)
	if err != nil {
		return "", "kubeconfigFile: " + err.Error()
	}
	delete(account, "kubeconfigFile")
	delete(account, "kubeConfigFile")
	delete(account, "serviceAccount")
	account["kubeconfigContents"] = string(content)
	text, err := json.Marshal(account)
	if err != nil {
		return "", "the account cannot be converted to JSON because one of its keys is not a string"
	}
	return string(text), ""
}

// readKubeconfigDir reads the files in dir whose names match the patterns. The bridge validates their contents.
func readKubeconfigDir(dir string, patterns []string) (map[string]string, error) {
	found := map[string]string{}
	if dir == "" {
		return found, nil
	}
	files, err := os.ReadDir(dir)
	if err != nil {
		return nil, cmdutil.UsageErrorf("--kubeconfigs: %v", err)
	}
	for _, file := range files {
		// Skip the directories and symbolic links that a mounted Secret adds. Their names begin with a dot.
		if file.IsDir() || file.Name()[0] == '.' || !glob.MatchAny(patterns, file.Name()) {
			continue
		}
		path := filepath.Join(dir, file.Name())
		content, err := textfile.ReadFile(path)
		if err != nil {
			return nil, cmdutil.UsageErrorf("--kubeconfigs: %v", err)
		}
		if len(content) == 0 {
			return nil, cmdutil.UsageErrorf("--kubeconfigs: %s is empty; add the account's kubeconfig or delete the file", path)
		}
		found[file.Name()] = string(content)
	}
	return found, nil
}

// ReadProfile returns the account names in a Clouddriver profile, and a finding for each Armory Scale Agent plugin
// setting in the profile. path can be any input of package profile.
func ReadProfile(path string) (names []string, findings []*adminv1.Finding, err error) {
	if hint := configcmd.WrongFileTypeHint(path); hint != "" {
		return nil, nil, cmdutil.NewError(cmdutil.ExitUsage, "--profile: "+path+hint)
	}
	files, err := profile.ReadFiles(path)
	if err != nil {
		return nil, nil, cmdutil.UsageErrorf("--profile: %v", err)
	}
	for _, file := range files {
		found, err := settings.Check(file.Path, file.Content)
		if err != nil {
			return nil, nil, cmdutil.UsageErrorf("--profile: %v", err)
		}
		for _, s := range found {
			findings = append(findings, &adminv1.Finding{
				Check: fmt.Sprintf("%s:%d %s", file.Path, s.Line, s.Path),
				Level: string(s.Status),
				Text:  s.Advice,
			})
		}
		accounts, err := profile.KubernetesAccountNames(file.Path, file.Content)
		if err != nil {
			return nil, nil, cmdutil.UsageErrorf("--profile: %v", err)
		}
		names = append(names, accounts...)
	}
	return names, findings, nil
}
