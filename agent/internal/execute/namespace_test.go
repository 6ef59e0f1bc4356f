package execute

import (
	"fmt"
	"strings"
	"testing"

	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/fairlead/fairlead/agent/internal/credentials"
)

// homed is an account whose kubeconfig names a namespace: kubectl's one of its own, the executor's the other one.
func (w *world) homed() *world {
	w.t.Helper()
	in := func(namespace string) func(*api.Config) {
		return func(c *api.Config) {
			for _, context := range c.Contexts {
				context.Namespace = namespace
			}
		}
	}
	stock, ours := w.variant("stock", in(w.stock)), w.variant("ours", in(w.ours))
	ours.kubeconfig = stock.kubeconfig
	return ours
}

func TestWhatNamesNoNamespaceIsInTheKubeconfigs(t *testing.T) {
	w := newWorld(t).homed()
	for i, s := range []step{
		apply(settings("", "a")).checking("cm/cm"), apply(settings("", "a", "b")).checking("cm/cm"),
		apply(settings("", "a")).checking("cm/cm"),
		get("cm", "cm"), list("cm", "", ""), getAll([]string{"cm/cm", "cm/none"}, "cm/cm", "cm/none"),
		apply(service, "--server-side=true").checking("svc/web"), apply(serviceOnePort, "--server-side=true"),
		create(deployment("web", "i", 0, ""), ""), replace(deployment("web", "j", 0, "")).once(1, "deploy/web"),
		scaleTo("deploy", "web", 1),
		patch("deploy", "web", "merge", `{"metadata":{"labels":{"x":"y"}}}`, false),
		rolloutHistory("deploy", "web", 0).once(2, "deploy/web"),
		rolloutUndo("deploy", "web", 1), rolloutDo("pause", "deploy", "web"), rolloutDo("resume", "deploy", "web"),
		rolloutDo("restart", "deploy", "web"), get("deploy", "web"), logs("missing"),
		del("cm", "cm", ""), del("svc", "", "none=there"), del("deploy", "web", "", "--cascade=background"),
		get("deploy", "web"),
	} {
		w.compare(fmt.Sprintf("%d: %s", i+1, strings.Join(s.arguments, " ")), s.everywhere())
	}
}

func TestANamespaceThatTheKubeconfigNamesAnewCountsFromTheNextOperationOn(t *testing.T) {
	w := newWorld(t)
	account := w.variant("moved", func(*api.Config) {})
	for _, namespace := range []string{w.ours, w.stock, w.ours} {
		file := w.variant("kubeconfig", func(c *api.Config) {
			for _, context := range c.Contexts {
				context.Namespace = namespace
			}
		}).kubeconfig
		access, err := credentials.Load(t.Context(), credentials.Spec{File: file}, credentials.Options{})
		if err != nil {
			t.Fatal(err)
		}
		if err := account.cluster.UpdateCredentials(access); err != nil {
			t.Fatal(err)
		}
		out := account.run(apply(settings("", "a")).op(""))
		if out.exit != 0 || !strings.Contains(out.stdout, fmt.Sprintf(`"namespace":%q`, namespace)) {
			t.Errorf("deployed to a namespace other than %s: %s%s", namespace, out.stdout, out.stderr)
		}
		out = account.run(get("cm", "cm").op(""))
		if !strings.Contains(out.stdout, fmt.Sprintf(`"namespace":%q`, namespace)) {
			t.Errorf("read from a namespace other than %s: %s%s", namespace, out.stdout, out.stderr)
		}
	}
}
