package convergence

import (
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// kind identifies a resource, because a sequence has at most one resource of each kind.
type kind string

const (
	namespace   kind = "Namespace"
	configMap   kind = "ConfigMap"
	replicaSet  kind = "ReplicaSet"
	secret      kind = "Secret"
	clusterRole kind = "ClusterRole"
	service     kind = "Service"
	deployment  kind = "Deployment"
	autoscaler  kind = "HorizontalPodAutoscaler"
	job         kind = "Job"
	widget      kind = "Widget"
	webhook     kind = "ValidatingWebhookConfiguration"
)

// resource returns the API version and resource in which the oracle reads the kind.
func (k kind) resource() schema.GroupVersionResource {
	version := schema.GroupVersion{Version: "v1", Group: map[kind]string{
		clusterRole: "rbac.authorization.k8s.io", deployment: "apps", autoscaler: "autoscaling", widget: "example.com",
		replicaSet: "apps", webhook: "admissionregistration.k8s.io", job: "batch",
	}[k]}
	if k == autoscaler {
		version.Version = "v2"
	}
	return version.WithResource(strings.ToLower(string(k)) + "s")
}

// argument returns the kind as Clouddriver passes it to kubectl.
func (k kind) argument() string {
	return strings.ToLower(string(k[:1])) + string(k[1:]) + textIf(k == widget, ".example.com")
}

// versionPath returns the path whose value identifies a release.
func (k kind) versionPath() string {
	return map[kind]string{
		configMap: ".data.version", secret: ".data.version", clusterRole: ".metadata.labels.version",
		service: ".spec.selector.version", deployment: containerPath + ".image", autoscaler: ".spec.maxReplicas",
		widget: ".spec.version", webhook: ".webhooks[check.example.com].clientConfig.service.path",
	}[k]
}

func (k kind) isNamespaced() bool { return k != namespace && k != clusterRole && k != webhook }

// manifest is a resource in JSON.
type manifest string

func (m manifest) decode() *unstructured.Unstructured {
	object := &unstructured.Unstructured{}
	if err := object.UnmarshalJSON([]byte(m)); err != nil {
		panic(fmt.Sprintf("invalid generated manifest %s: %v", m, err))
	}
	return object
}

// application has the settings that all manifests of a sequence share.
type application struct {
	// name is the namespace, and the name of each resource.
	name       string
	serverSide bool
	// isPaused saves the CPU time for ReplicaSets and pods, but rules out restarts and health checks.
	isPaused bool
	// hasProbe saves the six seconds for which each wave watches a container that has no readiness probe.
	hasProbe bool
}

// variant selects one of the manifests of a kind.
type variant struct {
	version int
	// replicas is zero if a Deployment states no replicas.
	replicas int
	// hasOption adds a key, a variable or a UDP port.
	hasOption bool
	// usesOldAPI selects an API version that the server does not prefer.
	usesOldAPI bool
}

func (v variant) describe(k kind) string {
	return fmt.Sprintf("%s:%d", k, v.version) + textIf(v.hasOption, "+option") + textIf(v.usesOldAPI, "+oldAPI") +
		textIf(v.replicas > 0, fmt.Sprint("+replicas=", v.replicas))
}

func textIf(condition bool, text string) string {
	if condition {
		return text
	}
	return ""
}

// render returns a manifest of the application.
func (v variant) render(k kind, app application) manifest {
	api := k.resource().GroupVersion()
	if v.usesOldAPI {
		api.Version = map[kind]string{autoscaler: "v1", widget: "v1beta1"}[k]
	}
	var annotations []string
	if app.serverSide {
		annotations = append(annotations, `"strategy.spinnaker.io/server-side-apply":"force-conflicts"`)
	}
	if k == autoscaler { // Without metrics, the real autoscaler never reports the replicas that it wants.
		annotations = append(annotations, `"fairlead.io/wait":"false"`)
	}
	metadata := `"name":"NAME","labels":{"tier":"web"` + textIf(k == clusterRole, `,"version":"VERSION"`) + `}` +
		textIf(k.isNamespaced(), `,"namespace":"NAME"`) +
		textIf(len(annotations) > 0, `,"annotations":{`+strings.Join(annotations, ",")+`}`)
	text := fmt.Sprintf(`{"apiVersion":%q,"kind":%q,"metadata":{%s},%s}`, api, k, metadata, v.body(k, app))
	return manifest(strings.NewReplacer("NAME", app.name, "VERSION", fmt.Sprint(v.version), "\n", "", "\t", "").
		Replace(text))
}

func (v variant) body(k kind, app application) string {
	switch k {
	case configMap:
		return `"data":{"version":"VERSION","fixed":"a"` + textIf(v.hasOption, `,"option":"on"`) + `}`
	case secret:
		return `"stringData":{"version":"password-VERSION","fixed":"a"}`
	case clusterRole:
		return `"aggregationRule":{"clusterRoleSelectors":[{"matchLabels":{"aggregate":"widgets"}}]},"rules":[]`
	case service:
		return `"spec":{"selector":{"version":"VERSION"},"ports":[{"name":"http","port":80,"protocol":"TCP"},
			{"name":"https","port":443,"protocol":"TCP"}` +
			textIf(v.hasOption, `,{"name":"quic","port":443,"protocol":"UDP"}`) + `]}`
	case deployment:
		return `"spec":{` + textIf(v.replicas > 0, fmt.Sprintf(`"replicas":%d,`, v.replicas)) +
			textIf(app.isPaused, `"paused":true,`) + `
			"selector":{"matchLabels":{"app":"web"}},"template":{"metadata":{"labels":{"app":"web"}},"spec":{
			"terminationGracePeriodSeconds":0,
			"containers":[{"name":"app","image":"web:VERSION","args":["serve"],"resources":{"requests":{"cpu":"0.1"}},
			` + textIf(app.hasProbe, `"readinessProbe":{"tcpSocket":{"port":80}},`) + `
			"env":[{"name":"FIXED","value":"a"}` + textIf(v.hasOption, `,{"name":"OPTION","value":"on"}`) + `]}]}}}`
	case autoscaler:
		// The limits include all generated replica counts, so the real autoscaler never scales.
		return `"spec":{"scaleTargetRef":{"apiVersion":"apps/v1","kind":"Deployment","name":"NAME"},
			"minReplicas":1,"maxReplicas":1VERSION,` +
			textIf(v.usesOldAPI, `"targetCPUUtilizationPercentage":7VERSION}`) +
			textIf(!v.usesOldAPI, `"metrics":`+cpuMetrics("7VERSION")+`}`)
	case widget:
		return `"spec":{"version":"VERSION","sizes":[1,VERSION]` + textIf(v.hasOption, `,"option":"on"`) + `}`
	default:
		// No resource matches the rule, so the API server never calls the webhook.
		return `"webhooks":[{"name":"check.example.com","admissionReviewVersions":["v1"],"sideEffects":"None",
			"failurePolicy":"Fail","clientConfig":{"service":{"namespace":"NAME","name":"NAME","path":"/vVERSION"}},
			"rules":[{"apiGroups":["unused.example.com"],"apiVersions":["v1"],"resources":["nothings"],
			"operations":["CREATE"],"scope":"*"}]}]`
	}
}

// cpuMetrics returns the autoscaling/v2 form of a CPU target, with sorted keys.
func cpuMetrics(percent string) string {
	return `[{"resource":{"name":"cpu","target":{"averageUtilization":` + percent +
		`,"type":"Utilization"}},"type":"Resource"}]`
}
