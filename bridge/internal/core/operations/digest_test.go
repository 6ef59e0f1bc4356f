package operations

import (
	"crypto/sha256"
	"testing"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestDigest_HashesManifestOrCommandWithoutCaller(t *testing.T) {
	manifest := `{"kind":"Deployment","spec":{"imagePullSecrets":[{"name":"kind"}]}}`
	for text, op := range map[string]*linkv1.Operation{
		manifest: {Operation: &linkv1.Operation_Apply{Apply: &linkv1.Apply{
			Manifests: []byte(manifest), ServerSide: true}}},
		`{"scale":{"kind":"deployment","name":"<web>","namespace":"n","replicas":3}}`: {
			Caller: &linkv1.Caller{User: "ada"},
			Operation: &linkv1.Operation_Scale{Scale: &linkv1.Scale{Kind: "deployment", Name: "<web>", Namespace: "n",
				Replicas: 3}},
		},
	} {
		if want := sha256.Sum256([]byte(text)); string(mutationDigest(op)) != string(want[:]) {
			t.Errorf("%v: not the digest of %s", op, text)
		}
	}
	for _, manifests := range []string{`{"kind":"Secret","data":{}}`, "kind: ConfigMap\n---\nkind:  'Secret'\n",
		`{"kind": "List", "items": [{"apiVersion": "v1", "kind" : "Secret"}]}`} {
		create := &linkv1.Create{Manifests: []byte(manifests)}
		if mutationDigest(&linkv1.Operation{Operation: &linkv1.Operation_Create{Create: create}}) != nil {
			t.Errorf("%s has a digest, by which its content can be guessed", manifests)
		}
	}
	if mutationDigest(&linkv1.Operation{Operation: &linkv1.Operation_Patch{Patch: &linkv1.Patch{Kind: "secrets",
		Patch: []byte(`{"data":{}}`)}}}) != nil {
		t.Error("the patch of a Secret has a digest")
	}
}
