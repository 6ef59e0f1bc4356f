package differential

import (
	"fmt"
	"maps"
	"time"
)

// object is a JSON object: a manifest, a stage, or a part of one.
type object = map[string]any

// with returns a copy of o that also has the given fields.
func with(o, fields object) object {
	merged := maps.Clone(o)
	maps.Copy(merged, fields)
	return merged
}

const serveScript = `echo ok >/tmp/index.html; httpd -p 8080 -h /tmp; trap 'exit 143' TERM; sleep 86400 & wait`

// release describes the container of a workload.
type release struct {
	name, script string
	// imageSuffix makes the image one that does not exist.
	imageSuffix string
	// configMap is the source of the container's environment, if any.
	configMap string
	hasProbe  bool
}

func healthyRelease() release { return release{name: "healthy", script: serveScript, hasProbe: true} }

func slowRelease(delay time.Duration) release {
	return release{name: "slow", script: sleepScript(delay) + "; " + serveScript, hasProbe: true}
}

func crashingRelease() release { return release{name: "crashing", script: "exit 1", hasProbe: true} }

// brokenReleases returns releases whose pods never become ready.
func brokenReleases() []release {
	return []release{
		crashingRelease(),
		{name: "missing image", script: serveScript, imageSuffix: "-missing", hasProbe: true},
		{name: "missing ConfigMap", script: serveScript, configMap: "absent", hasProbe: true},
		{name: "unready", script: sleepScript(time.Hour), hasProbe: true},
	}
}

func sleepScript(d time.Duration) string { return fmt.Sprintf("sleep %d", int(d.Seconds())) }

// podSpec returns the pod of a release. Each call returns a new version.
func (p *pipeline) podSpec(r release) object {
	p.version++
	if r.name != healthyRelease().name {
		p.needsRealNode = true
	}
	container := object{
		"name": "app", "image": p.image + r.imageSuffix, "command": []string{"sh", "-c", r.script},
		"env": []object{{"name": "VERSION", "value": fmt.Sprint(p.version)}},
		// Without a CPU request, a container starves on a busy machine.
		"resources": object{"requests": object{"cpu": "10m"}},
	}
	if r.hasProbe {
		container["readinessProbe"] = object{"tcpSocket": object{"port": 8080}, "periodSeconds": 2, "timeoutSeconds": 5}
	}
	if r.configMap != "" {
		container["envFrom"] = []object{{"configMapRef": object{"name": r.configMap}}}
	}
	return object{"containers": []object{container}, "terminationGracePeriodSeconds": 1}
}

func (p *pipeline) manifest(apiVersion, kind, name string, fields object) object {
	return with(fields, object{
		"apiVersion": apiVersion, "kind": kind, "metadata": object{"name": name, "namespace": p.namespace},
	})
}

// workload returns the workload "web". spec has further fields of its spec.
func (p *pipeline) workload(kind string, r release, spec object) object {
	labels := object{"app": "web"}
	return p.manifest("apps/v1", kind, "web", object{"spec": with(spec, object{
		"selector": object{"matchLabels": labels},
		"template": object{"metadata": object{"labels": labels}, "spec": p.podSpec(r)},
	})})
}

func (p *pipeline) job(name string, r release, spec object) object {
	pod := with(p.podSpec(r), object{"restartPolicy": "Never"})
	return p.manifest("batch/v1", "Job", name, object{"spec": with(spec, object{"template": object{"spec": pod}})})
}

func (p *pipeline) configMap() object {
	return p.manifest("v1", "ConfigMap", "settings", object{"data": object{"COLOR": pick(p, "red", "blue")}})
}

func (p *pipeline) service() object {
	return p.manifest("v1", "Service", "front", object{
		"spec": object{"selector": object{"traffic": "on"}, "ports": []object{{"port": 8080}}},
	})
}

func (p *pipeline) stage(stageType string, fields object) object {
	return with(fields, object{
		"type": stageType, "account": p.account, "cloudProvider": "kubernetes",
		"failPipeline": false, "continuePipeline": true,
	})
}

func (p *pipeline) deploy(manifests ...object) object {
	return p.stage("deployManifest", object{
		"source": "text", "manifests": manifests, "moniker": object{"app": application},
	})
}

func (p *pipeline) runJob(job object) object {
	return p.stage("runJobManifest", object{
		"alias": "runJob", "application": application, "credentials": p.account, "source": "text", "manifest": job,
	})
}

// onManifest returns a stage that acts on one resource, such as "deployment web".
func (p *pipeline) onManifest(stageType, manifestName string, fields object) object {
	return p.stage(stageType, with(fields, object{
		"app": application, "location": p.namespace, "mode": "static", "manifestName": manifestName,
	}))
}

func (p *pipeline) undo(manifestName string, revisions int) object {
	return p.onManifest("undoRolloutManifest", manifestName, object{"numRevisionsBack": revisions})
}

func (p *pipeline) scale(manifestName string, replicas int) object {
	return p.onManifest("scaleManifest", manifestName, object{"replicas": replicas})
}

func (p *pipeline) restart(manifestName string) object {
	return p.onManifest("rollingRestartManifest", manifestName, object{})
}

func (p *pipeline) patch(manifestName string, body object) object {
	return p.onManifest("patchManifest", manifestName, object{
		"source": "text", "patchBody": []object{body}, "options": object{"mergeStrategy": "strategic", "record": false},
	})
}

func withTimeout(stage object, timeout time.Duration) object {
	return with(stage, object{"stageTimeoutMs": timeout.Milliseconds()})
}
