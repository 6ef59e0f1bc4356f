package compat

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/internal/testing/fakeplugin"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	"github.com/fairlead/fairlead/testenv"
)

// deployThroughBridge applies the application's manifests as the plugin of the first Clouddriver would.
func (i *install) deployThroughBridge(ctx context.Context, revision string) error {
	for _, manifest := range i.app.Manifests(i.replicas, revision) {
		if manifest["kind"] == "Deployment" {
			// Clouddriver versions the ConfigMap, which changes the pod template. This also starts a rollout.
			template := manifest["spec"].(map[string]any)["template"].(map[string]any)
			template["metadata"].(map[string]any)["annotations"] = map[string]any{"revision": revision}
		}
		if err := i.apply(ctx, manifest); err != nil {
			return fmt.Errorf("apply %s: %w", manifest["kind"], err)
		}
	}
	return nil
}

// apply sends one manifest to the plugin endpoint of the first bridge.
func (i *install) apply(ctx context.Context, manifest map[string]any) error {
	stdin, err := json.Marshal(manifest)
	if err != nil {
		return err
	}
	request := connect.NewRequest(&clouddriverv1.ExecuteRequest{Account: i.app.Account, Stdin: stdin,
		Arguments: []string{"apply", "-o", "json", "-f", "-"}})
	stream, err := fakeplugin.NewClient(i.Bridges[0].Plugin, i.Bridges[0].PluginSecretFile).Execute(ctx, request)
	if err != nil {
		return err
	}
	defer func() { _ = stream.Close() }()
	var stderr strings.Builder
	code := int32(-1)
	for stream.Receive() {
		stderr.Write(stream.Msg().GetStderr())
		if exit := stream.Msg().GetExit(); exit != nil {
			code = exit.GetCode()
		}
	}
	if code != 0 {
		return errors.Join(stream.Err(), fmt.Errorf("exit code %d: %s", code, stderr.String()))
	}
	return nil
}

// awaitTables waits until Clouddriver's tables have the rows and links from which its views show the revision: one
// Deployment, one Service, and a ReplicaSet behind that Service whose pods are ready and are the only pods.
func (i *install) awaitTables(ctx context.Context, revision string) error {
	db, err := testenv.OpenDatabase(i.MySQL.DSN)
	if err != nil {
		return err
	}
	defer func() { _ = db.Close() }()
	field := func(path string) string {
		return fmt.Sprintf(i.MySQL.Pick("JSON_VALUE(body, '$.attributes.manifest.%s')",
			"jsonb_path_query_first(body::jsonb, '$.attributes.manifest.%s') #>> '{}'"), path)
	}
	workload := fmt.Sprintf("%s = '%s' AND %s = '%d'", field("spec.template.metadata.annotations.revision"), revision,
		field("status.readyReplicas"), i.replicas)
	readyPod := fmt.Sprintf("%s = '%s' AND %s", field("metadata.annotations.revision"), revision, i.MySQL.Pick(
		`JSON_CONTAINS(body, '{"type":"Ready","status":"True"}', '$.attributes.manifest.status.conditions')`,
		`body::jsonb #> '{attributes,manifest,status,conditions}' @> '[{"type":"Ready","status":"True"}]'`))
	replicaSet := "id IN (SELECT id FROM cats_v1_replicaSet WHERE " + workload + ")"
	checks := []struct {
		table, condition string
		want             int
	}{
		{"deployment", workload, 1},
		{"replicaSet", workload, 1},
		{"pod", "TRUE", i.replicas},
		{"pod", readyPod, i.replicas},
		{"service", "TRUE", 1},
		{"replicaSet_rel", "rel_type = 'pod' AND " + replicaSet, i.replicas},
		{"replicaSet_rel", "rel_type = 'service' AND " + replicaSet, 1},
	}
	ids := fmt.Sprintf("kubernetes.v2:infrastructure:%%:%s:%s:%%", i.app.Account, i.app.Namespace)
	return testenv.Wait(ctx, func(ctx context.Context) error {
		for _, c := range checks {
			query := "SELECT COUNT(*) FROM cats_v1_" + c.table + " WHERE id LIKE ? AND " + c.condition
			var got int
			if err := db.QueryRowContext(ctx, query, ids).Scan(&got); err != nil {
				return err
			}
			if got != c.want {
				return fmt.Errorf("%s: got %d, want %d", query, got, c.want)
			}
		}
		return nil
	})
}
