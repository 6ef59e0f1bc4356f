package groups

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

const verificationJob = `{"apiVersion":"batch/v1","kind":"Job","metadata":{"name":"smoke",
"annotations":{"fairlead.io/verify":"true"}},"spec":{"template":{"spec":{"restartPolicy":"Never",
"containers":[{"name":"check","image":"check:((fairlead.values.check))"}]}}}}`

// joiningFixture has a group of three clusters. The first cluster joins after the changes.
type joiningFixture struct{ syncFixture }

// define saves a group without the first cluster. settings has more keys, in JSON.
func (f joiningFixture) define(name, settings string) {
	f.expect(f.t, `{"accounts":["demo-*"],"readinessTimeout":"0s","syncOnConnect":true,"substitute":true,"waves":[],`+settings+`}`,
		"group set "+name+" -f -", 0)
}

func (f joiningFixture) join(name string) {
	f.expect(f.t, "", "group edit "+name+" --accounts demo*", 0)
}

func (f joiningFixture) deploy(version, more string) {
	f.change(strings.Replace(rollbackWorkload("Deployment", "1", "", ""), "web:1", "web:"+version, 1)+more, f.apply, 0)
}

// changeOthers runs a command through the accounts of the other clusters.
func (f joiningFixture) changeOthers(stdin, arguments string) {
	for _, c := range f.env.Clusters[1:] {
		f.expect(f.t, stdin, "kubectl "+c.Account+" -- -n "+f.name+" "+arguments, 0)
	}
}

// awaitStatus waits until the status of the group has a text, or lacks a text that starts with "!".
func (f joiningFixture) awaitStatus(text string) {
	text, isForbidden := strings.CutPrefix(text, "!")
	must.NoError(f.t, testenv.Wait(must.Context(f.t, 3*time.Minute), func(context.Context) error {
		if _, output := f.run(f.t, "", "group status "+f.name); strings.Contains(output, text) == isForbidden {
			return fmt.Errorf("group %s: waiting for %q: %s", f.name, text, output)
		}
		return nil
	}))
}

type joiningCase struct {
	change func(joiningFixture)
	// status is a text for awaitStatus, and image is what the first cluster runs afterward.
	status, image string
}

func joiningCases() map[string]joiningCase {
	const disagreement = "other members no longer run that release"
	return map[string]joiningCase{
		"withdrawn": {status: "cannot repeat", change: func(f joiningFixture) {
			f.deploy("bad", "")
			f.changeOthers(rollbackWorkload("Deployment", "hotfix", "", ""), f.apply)
			f.rollBack(1)
		}},
		"deleted": {status: disagreement, change: func(f joiningFixture) {
			f.deploy("1", "")
			f.changeOthers("", "delete deployment web")
		}},
		"edited": {status: disagreement, change: func(f joiningFixture) {
			f.deploy("1", "")
			f.changeOthers("", `patch deployment web -p `+
				`{"spec":{"template":{"spec":{"containers":[{"name":"app","image":"web:hotfix"}]}}}}`)
		}},
		"extended": {status: "!behind", image: "web:1", change: func(f joiningFixture) {
			f.deploy("1", "")
			f.changeOthers("", `patch deployment web -p `+
				`{"spec":{"template":{"spec":{"containers":[{"name":"app","env":[{"name":"FIX","value":"1"}]}]}}}}`)
		}},
		"restarted": {status: "!behind", image: "web:1", change: func(f joiningFixture) {
			f.deploy("1", "")
			f.changeOthers("", "rollout restart deployment/web")
		}},
		"tested-later": {status: "failed its verification in other members", change: func(f joiningFixture) {
			f.define(f.name, `"values":{"check":"crash"}`)
			f.deploy("1", "")
			f.change(verificationJob, f.apply, 1)
		}},
		"replaced": {status: "!behind", image: "web:2", change: func(f joiningFixture) {
			f.deploy("1", "")
			f.define(f.name+"-other", `"values":{}`)
			f.expect(f.t, rollbackWorkload("Deployment", "2", "", ""),
				"kubectl "+f.name+"-other -- -n "+f.name+" "+f.apply, 0)
			f.join(f.name + "-other")
		}},
		"values": {status: "!behind", image: "web:2", change: func(f joiningFixture) {
			f.deploy("((fairlead.values.tag))", verificationJob)
			f.define(f.name, `"values":{"tag":"next","check":"crash"}`)
		}},
		"verified": {status: "VerificationFailed", image: "web:1", change: func(f joiningFixture) {
			f.define(f.name, `"values":{"check":"crash"},"overrides":[{"accounts":["demo-*"],"values":{"check":"1"}}]`)
			f.deploy("1", verificationJob)
		}},
	}
}

func TestSyncOnConnect_CopiesOnlyVerifiedReleaseOfOtherMembers(t *testing.T) {
	env := testenv.UpForTest(t, testenv.Options{Clouddriver: testenv.NoClouddriver, Cluster: testenv.EmbeddedCluster,
		Clusters: 3})
	x := newTerminal(t, env)
	fixtureFor := func(name string) joiningFixture {
		return joiningFixture{syncFixture{rollbackFixture{terminal: x, t: t, name: name}, "apply -f -"}}
	}
	// In this order, a direct deploy follows the delete of a resource with the same name in another namespace.
	for _, name := range slices.Sorted(maps.Keys(joiningCases())) {
		for n := range env.Clusters {
			x.kubectl(t, n, "", "create namespace "+name)
		}
		fixtureFor(name).define(name, `"values":{"tag":"2","check":"1"}`)
		joiningCases()[name].change(fixtureFor(name))
		fixtureFor(name).join(name)
	}
	fixtureFor("replaced-other").awaitStatus("!behind")
	for name, c := range joiningCases() {
		f := fixtureFor(name)
		f.awaitStatus(c.status)
		f.expectField("deployments", ".items[*].spec.template.spec.containers[0].image", c.image)
	}

	for _, name := range []string{"deleted", "edited"} {
		fixtureFor(name).sync("", 1, "no other member runs it", "cannot be synced completely: demo")
		fixtureFor(name).expectField("deployments", ".items[*].metadata.name", "")
	}

	f := fixtureFor("verified")
	f.sync("", 1, "unverified", "verification job smoke", "!3 of 3")
	f.awaitStatus("VerificationFailed")
	f.expect(t, `{"accounts":["demo*"],"readinessTimeout":"0s","substitute":true,"values":{"check":"1"}}`,
		"group set verified -f -", 0)
	f.sync("", 0, "unverified", " verified")
	f.awaitStatus("!behind")

	f.change("", `patch deployment web -p `+
		`{"spec":{"template":{"spec":{"containers":[{"name":"app","image":"web:2"}]}}}}`, 0)
	f.expect(t, "", "group sync verified", 0, "3 of 3 clusters already in sync", "!outdated")
	f.direct("", "set image deployment/web app=web:3")
	f.expect(t, "", "group sync verified", 1, "cannot be synced")
}
