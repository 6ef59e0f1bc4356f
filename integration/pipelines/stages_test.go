package pipelines

import "time"

const application = "shop"

// stage returns a stage for the account of the case.
func (c *testCase) stage(stageType string, fields object) object {
	return object{"type": stageType, "account": c.account, "cloudProvider": "kubernetes"}.with(fields)
}

// on makes a stage use another account.
func (o object) on(account string) object { return o.with(object{"account": account}) }

func (o object) withTimeout(timeout time.Duration) object {
	return o.with(object{"stageTimeoutMs": timeout.Milliseconds()})
}

func (c *testCase) deploy(manifests ...object) object {
	return c.stage("deployManifest", object{
		"source": "text", "manifests": manifests, "moniker": object{"app": application},
	})
}

// deployWithTraffic returns a stage that attaches a ReplicaSet to the Service and applies a rollout strategy.
func (c *testCase) deployWithTraffic(strategy string, replicaSet object) object {
	return c.deploy(replicaSet).with(object{"enabled": true, "options": object{
		"enableTraffic": true, "namespace": c.namespace, "services": []string{"service front"}, "strategy": strategy,
	}}, "trafficManagement")
}

// onManifest returns a stage that acts on one resource, such as "deployment web".
func (c *testCase) onManifest(stageType, manifestName string) object {
	return c.stage(stageType, object{
		"app": application, "location": c.namespace, "mode": "static", "manifestName": manifestName,
	})
}

// onReplicaSet returns a stage that selects a version of the ReplicaSet "web" by criteria, such as "newest".
func (c *testCase) onReplicaSet(stageType, criteria string) object {
	return c.stage(stageType, object{
		"app": application, "location": c.namespace, "mode": "dynamic",
		"kind": "replicaSet", "cluster": "replicaSet web", "criteria": criteria,
	})
}

func (c *testCase) undo() object {
	return c.onManifest("undoRolloutManifest", "deployment web").with(object{"numRevisionsBack": 1})
}

func (c *testCase) runJob(job object) object {
	return c.stage("runJobManifest", object{
		"alias": "runJob", "application": application, "credentials": c.account, "source": "text", "manifest": job,
	})
}

// withProperties makes a Run Job stage read properties from the log of the Job.
func (o object) withProperties() object {
	return o.with(object{"consumeArtifactSource": "propertyFile", "propertyFile": "main"})
}
