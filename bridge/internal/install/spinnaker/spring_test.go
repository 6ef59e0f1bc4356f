package spinnaker

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// The order is that of the property sources of Spring Boot 3 for the same files, with Spinnaker's config names and
// spinnaker-kustomize's import.
func TestProfileOrder_MatchesSpringBoot(t *testing.T) {
	want := []string{"spinnaker.yml", "mariadb/clouddriver.yml", "clouddriver.yml", "spinnaker-rw.yml",
		"clouddriver-rw.yml", "spinnaker-local.yml", "clouddriver-local.yml", "mariadb/clouddriver-local.yml"}
	names := slices.Sorted(slices.Values(append([]string{"fairlead/clouddriver.yml", "clouddriver-ro.yml"}, want...)))
	if got := profileOrder(names, []string{"rw", "local"}); !slices.Equal(got, want) {
		t.Errorf("order = %v, want %v", got, want)
	}
}

func TestSpringConfig_ResolvesValues(t *testing.T) {
	read := func(ref ObjectRef) (map[string][]byte, error) {
		return map[ObjectRef]map[string][]byte{
			{SecretKind, "db"}:    {"HOST": []byte("secret-host")},
			{ConfigMapKind, "db"}: {"PORT": []byte("3307")},
		}[ref], nil
	}
	local := corev1.LocalObjectReference{Name: "db"}
	env, err := readContainerEnv(&corev1.Container{
		EnvFrom: []corev1.EnvFromSource{{Prefix: "DB_",
			SecretRef: &corev1.SecretEnvSource{LocalObjectReference: local}}},
		Env: []corev1.EnvVar{
			{Name: "DB_PORT", ValueFrom: &corev1.EnvVarSource{
				ConfigMapKeyRef: &corev1.ConfigMapKeySelector{LocalObjectReference: local, Key: "PORT"}}},
			{Name: "ADDRESS", Value: "$(DB_HOST):$(DB_PORT)/$(LATER)"},
			{Name: "SQL_TABLENAMESPACE", Value: "variable"},
			{Name: "JAVA_OPTS", Value: "-Xmx1g -Dsystem.value=option"},
			{Name: "SPRING_APPLICATION_JSON", Value: `{"inline": {"value": "json"}}`},
		}}, read)
	must.NoError(t, err)
	config, err := newSpringConfig(map[string]ProfileFile{"clouddriver.yml": {Origin: "clouddriver.yml", Content: []byte(`
sql: {table-namespace: file}
system.value: file
shared: &shared {user: anchor}
merged: {<<: *shared}
url: jdbc:mysql://${db.host}:${DB_PORT}/${missing:${also.missing:fallback}}
loop: ${loop}
unknown: ${missing}
---
spring.profiles: "!local"
merged.user: inactive
`)}}, env, read)
	must.NoError(t, err)
	wants := map[string]string{
		"sql.table-namespace": "variable", "system.value": "option", "inline.value": "json", "merged.user": "anchor",
		"url": "jdbc:mysql://secret-host:3307/fallback", "address": "secret-host:3307/$(LATER)",
	}
	for _, key := range slices.Sorted(maps.Keys(wants)) {
		if got := config.Get(key).Text; got != wants[key] {
			t.Errorf("%s = %q, want %q", key, got, wants[key])
		}
	}
	must.NoError(t, config.Err)
	for key, want := range map[string]string{"loop": "circular", "unknown": "${missing}"} {
		probe := config.IgnoringErrors()
		probe.Get(key)
		if !strings.Contains(fmt.Sprint(probe.Err), want) {
			t.Errorf("%s: got %v, want an error with %q", key, probe.Err, want)
		}
	}
}
