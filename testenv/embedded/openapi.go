package embedded

import (
	"net/http"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes/scheme"
)

// jsonObject is a part of an OpenAPI document. This package only generates such documents, so they need no Go types.
type jsonObject = map[string]any

// serveDocument serves the OpenAPI documents, and the OIDC documents for verifying service account tokens. It returns
// false if the request is for another path.
func (c *Cluster) serveDocument(w http.ResponseWriter, r *http.Request) bool {
	var content any
	switch path := strings.Trim(r.URL.Path, "/"); path {
	case "openapi/v2":
		c.serveSwagger(w)
		return true
	case "openapi/v3":
		content = jsonObject{"paths": c.openAPIIndex()}
	case ".well-known/openid-configuration":
		content = jsonObject{
			"issuer": issuer, "jwks_uri": "https://" + c.identity.address + "/openid/v1/jwks",
			"response_types_supported": []string{"id_token"},
			"subject_types_supported":  []string{"public"}, "id_token_signing_alg_values_supported": []string{"ES256"},
		}
	case "openid/v1/jwks":
		content = c.identity.publicKeys()
	default:
		groupVersion, ok := strings.CutPrefix(path, "openapi/v3/")
		if !ok {
			return false
		}
		group, version, found := strings.Cut(strings.TrimPrefix(groupVersion, "apis/"), "/")
		if groupVersion == "api/v1" {
			group, version, found = "", "v1", true
		}
		if content = c.openAPIDocument(schema.GroupVersion{Group: group, Version: version}); !found || content == nil {
			http.NotFound(w, r)
			return true
		}
	}
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(mustMarshal(content))
	return true
}

// openAPIIndex returns the URL of the OpenAPI v3 document of each group version.
func (c *Cluster) openAPIIndex() jsonObject {
	list := jsonObject{}
	for _, k := range c.kinds.listable() {
		for _, version := range k.versions() {
			path := "apis/" + k.Group + "/" + version
			if k.Group == "" {
				path = "api/" + version
			}
			list[path] = jsonObject{"serverRelativeURL": "/openapi/v3/" + path}
		}
	}
	return list
}

func (k *kind) versions() []string { return append([]string{k.Version}, k.Versions...) }

// openAPIDocument returns the OpenAPI v3 document of gv, or nil if gv has no kinds.
func (c *Cluster) openAPIDocument(gv schema.GroupVersion) any {
	paths, schemas := jsonObject{}, schemaSet{}
	for _, k := range c.kinds.listable() {
		if k.Group != gv.Group || !slices.Contains(k.versions(), gv.Version) {
			continue
		}
		k.addPaths(paths, gv.Version)
		k.addSchema(schemas, gv.Version)
	}
	if len(paths) == 0 {
		return nil
	}
	return jsonObject{
		"openapi": "3.0.0", "info": jsonObject{"title": "Kubernetes", "version": "embedded"},
		"paths": paths, "components": jsonObject{"schemas": schemas},
	}
}

const kindExtension = "x-kubernetes-group-version-kind"

func (k *kind) gvkExtension(version string) jsonObject {
	return jsonObject{"group": k.Group, "version": version, "kind": k.Kind}
}

// addPaths adds the operations of the kind in as much detail as kubectl needs: the parameters of PATCH and the
// supported patch types.
func (k *kind) addPaths(paths jsonObject, version string) {
	path := "/apis/" + k.Group + "/" + version
	if k.Group == "" {
		path = "/api/" + version
	}
	if !k.ClusterScoped {
		path += "/namespaces/{namespace}"
	}
	path += "/" + k.Plural
	operation := func(action string, parameters ...string) jsonObject {
		list := []any{}
		for _, name := range parameters {
			list = append(list, jsonObject{"name": name, "in": "query",
				"schema": jsonObject{"type": "string", "uniqueItems": true}})
		}
		return jsonObject{"x-kubernetes-action": action, kindExtension: k.gvkExtension(version), "parameters": list,
			"responses": jsonObject{
				"200": jsonObject{"description": "OK"},
			}}
	}
	writeParams := []string{"dryRun", "fieldManager", "fieldValidation"}
	patches := jsonObject{}
	for _, patchType := range patchTypes {
		if patchType != types.StrategicMergePatchType || k.isTyped() {
			patches[string(patchType)] = jsonObject{"schema": jsonObject{"type": "object"}}
		}
	}
	patch := operation("patch", append([]string{"force"}, writeParams...)...)
	patch["requestBody"] = jsonObject{"content": patches}
	paths[path] = jsonObject{"get": operation("list", "labelSelector", "fieldSelector"),
		"post": operation("post", writeParams...)}
	paths[path+"/{name}"] = jsonObject{
		"get": operation("get"), "put": operation("put", writeParams...), "patch": patch,
		"delete": operation("delete", "dryRun", "propagationPolicy"),
	}
}

func (k *kind) addSchema(dst schemaSet, version string) {
	if k.isTyped() {
		knownTypes := scheme.Scheme.KnownTypes(schema.GroupVersion{Group: k.Group, Version: version})
		name := dst.add(knownTypes[k.Kind])
		dst[name].(jsonObject)[kindExtension] = []any{k.gvkExtension(version)}
		return
	}
	model := jsonObject{"type": "object", "x-kubernetes-preserve-unknown-fields": true}
	if crdSchema := k.definition.schema(version); crdSchema != nil {
		model = toJSONValue(crdSchema).(jsonObject)
	}
	properties, _ := model["properties"].(jsonObject)
	if properties == nil {
		properties = jsonObject{}
	}
	properties["apiVersion"], properties["kind"] = jsonObject{"type": "string"}, jsonObject{"type": "string"}
	properties["metadata"] = schemaRef(dst.add(metadataType))
	model["properties"], model[kindExtension] = properties, []any{k.gvkExtension(version)}
	dst[modelName(k, version)] = model
}

// modelName returns the name of a schema: the reversed group, the version and the kind.
func modelName(k *kind, version string) string {
	parts := strings.Split(k.Group, ".")
	slices.Reverse(parts)
	return strings.Join(append(parts, version, k.Kind), ".")
}
