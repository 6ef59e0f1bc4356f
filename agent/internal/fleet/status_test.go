package fleet

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

// listener keeps what a bridge is told of an account's problem.
type listener struct {
	*seen
	problem atomic.Value
}

func (l *listener) Facts(f *linkv1.Facts) { l.problem.Store(f.GetProblem()) }

func TestWhatIsWrongWithCredentialsShowsInEachView(t *testing.T) {
	p := newPlace(t)
	kubeconfig, err := fakekube.Start(t).Add("a").Kubeconfig()
	if err != nil {
		t.Fatal(err)
	}
	good := string(kubeconfig)
	p.write("a.kubeconfig", good)
	p.write("armory-agent.yml", `kubernetes: {accounts: [{name: a, kubeconfigFile: DIR/a.kubeconfig}]}`)
	p.start()
	told := &listener{seen: &seen{live: map[cats.Type]bool{}}}
	ctx, stop := context.WithCancel(context.WithoutCancel(t.Context()))
	ended := make(chan struct{})
	go func() { defer close(ended); _ = (&crowd{place: p}).cluster("a").Run(ctx, told) }()
	t.Cleanup(func() { stop(); <-ended })

	token := good[strings.Index(good, "token: "):]
	token = token[:strings.Index(token, "\n")]
	for _, c := range []struct{ content, problem, state string }{
		{good, "", "served"},
		{strings.Replace(good, "clusters:", "clusters:s3cret", 1), `line 2: "clusters" needs a space after the colon`,
			"troubled"},
		{good, "", "served"},
		{strings.Replace(good, token, "token: wrong-s3cret", 1), "401 Unauthorized", "troubled"},
		{good, "", "served"},
	} {
		p.write("a.kubeconfig", c.content)
		shows := func(text string) bool {
			return (c.problem == "") == (text == "") && strings.Contains(text, c.problem) &&
				!strings.Contains(text, "s3cret")
		}
		p.eventually("GET /accounts shows: "+c.problem,
			func() bool { return shows(toServerAccounts(p.fleet.statuses())[0].State.Error) })
		p.eventually("the bridge receives: "+c.problem, func() bool {
			text,
				is := told.problem.Load().(string)
			return is && shows(text)
		})
		if got := countByState(p.fleet.statuses()); got[c.state] != 1 {
			t.Errorf("%s: got counts %v", c.problem, got)
		}
	}
}
