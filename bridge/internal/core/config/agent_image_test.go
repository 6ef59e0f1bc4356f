package config_test

import (
	"strings"
	"testing"
)

func TestParse_ReadsAgentRegistryAndPullSecret(t *testing.T) {
	c, err := parseWithEnv(minimalConfig+"agents: {imagePullSecret: registry-credentials}\n",
		map[string]string{"FAIRLEAD_AGENTS_REGISTRY": "registry.example.com/fairlead"})
	if err != nil {
		t.Fatal(err)
	}
	if c.Agents.Registry != "registry.example.com/fairlead" || c.Agents.ImagePullSecret != "registry-credentials" {
		t.Errorf("got %+v", c.Agents)
	}
}

func TestParse_RejectsInvalidAgentRegistryAndPullSecret(t *testing.T) {
	for _, test := range []struct{ variable, value, want string }{
		{"FAIRLEAD_AGENTS_REGISTRY", "https://registry.example.com", "agents.registry: invalid registry"},
		{"FAIRLEAD_AGENTS_REGISTRY", "me:hunter2@registry.example.com", "must not contain credentials"},
		{"FAIRLEAD_AGENTS_IMAGE_PULL_SECRET", "me:hunter2", "agents.imagePullSecret: must be the name"},
	} {
		_, err := parseWithEnv(minimalConfig, map[string]string{test.variable: test.value})
		if err == nil || !strings.Contains(err.Error(), test.want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v, want an error with %q and no password", test.value, err, test.want)
		}
	}
}
