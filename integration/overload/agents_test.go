package overload

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"connectrpc.com/connect"
	"google.golang.org/grpc/metadata"

	"github.com/fairlead/fairlead/integration/internal/rawagent"
	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/proto/cats"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	agentv1 "github.com/fairlead/fairlead/proto/gen/fairlead/agent/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/testenv"
)

// openSession opens a session that may serve accounts whose names begin with "by-hand".
func (p *fixture) openSession(ctx context.Context) (*rawagent.Session, error) {
	created, err := p.createToken(ctx)
	if err != nil {
		return nil, err
	}
	return rawagent.Open(ctx, p.Bridges[0], created)
}

func (p *fixture) createToken(ctx context.Context) (string, error) {
	created, err := p.admin.CreateToken(ctx,
		connect.NewRequest(&adminv1.CreateTokenRequest{Accounts: []string{"by-hand*"}}))
	if err != nil {
		return "", err
	}
	return created.Msg.GetToken(), nil
}

// helloSender returns a function that sends a Hello and returns why the bridge closed the session.
func (p *fixture) helloSender(instance string, accounts ...*linkv1.Account) func(context.Context) (string, error) {
	return func(ctx context.Context) (string, error) {
		s, err := p.openSession(ctx)
		if err != nil {
			return "", err
		}
		if err := s.SendHello(instance, accounts...); err != nil && !errors.Is(err, io.EOF) { // Recv returns the reason
			return "", err
		}
		return s.WaitForClose().Error(), nil
	}
}

func (p *fixture) agentCases() []limitCase {
	all := make([]*linkv1.Account, 10*limits.AccountsPerAgent)
	for i := range all {
		all[i] = &linkv1.Account{Name: fmt.Sprintf("by-hand-%d", i)}
	}
	long := &linkv1.Account{Name: "by-hand" + strings.Repeat("x", 10*limits.NameBytes)}
	large := &linkv1.Account{Name: "by-hand", Namespaces: []string{strings.Repeat("n", 10*limits.DeclarationBytes)}}
	object := func(body string) func(context.Context) (string, error) {
		return func(ctx context.Context) (string, error) { return p.sendBody(ctx, body) }
	}
	return []limitCase{
		{"FrameBytes", p.helloSender(strings.Repeat("x", 10*limits.FrameBytes)),
			[]string{"larger than max", fmt.Sprint(limits.FrameBytes)}},
		{"AccountsPerAgent", p.helloSender("a", all...), []string{"more than 10000 accounts"}},
		{"NameBytes", p.helloSender("a", long), []string{"(the limits are", " and 253)"}},
		{"DeclarationBytes", p.helloSender("a", large), []string{"declared an account",
			fmt.Sprint(limits.DeclarationBytes)}},
		{"FactsBytes", p.sendLargeFacts,
			[]string{fmt.Sprint(limits.FactsBytes), "restrict the account to specific namespaces"}},
		{"FactsPerAgentBytes", p.sendManyFacts, []string{fmt.Sprint(limits.FactsPerAgentBytes), "to another agent"}},
		// Ten times as many changes are rejected before they are decoded.
		{"ChangesPerUpdate", p.changesSender(2 * limits.ChangesPerUpdate), []string{"200000 changes (limit 100000)"}},
		{"DecodedMessageBytes", p.changesSender(10 * limits.ChangesPerUpdate), []string{"too many elements"}},
		{"BodyDepth", object(strings.Repeat(`{"a":`, 10*limits.BodyDepth) + "1" +
			strings.Repeat("}", 10*limits.BodyDepth)), []string{"500"}},
		{"BodyNumberLength", object(`{"a":` + strings.Repeat("1", 10*limits.BodyNumberLength) + "}"), []string{"500"}},
		{"BodyNameBytes", object(`{"` + strings.Repeat("n", 10*limits.BodyNameBytes) + `":1}`), []string{"50000"}},
		{"MetricsBytes", p.metricsSender(strings.Repeat("# nothing\n", limits.MetricsBytes)), []string{"left out"}},
		{"MetricSeries", p.metricsSender(metricsWithSeries(10 * limits.MetricSeries)), []string{"left out"}},
		{"CertificateRequestBytes", p.sendLargeCSR,
			[]string{"csr: too large", fmt.Sprintf("maximum %d)", limits.CertificateRequestBytes)}},
	}
}

// sendLargeFacts sends facts that exceed the limit for one account.
func (p *fixture) sendLargeFacts(ctx context.Context) (string, error) {
	s, err := p.openSession(ctx)
	if err != nil {
		return "", err
	}
	err = errors.Join(s.SendHello("facts", &linkv1.Account{Name: "by-hand-facts"}),
		s.SendFacts(&linkv1.Facts{Account: "by-hand-facts",
			Namespaces: []string{strings.Repeat("n", 10*limits.FactsBytes)}}))
	if err != nil {
		return "", err
	}
	return p.awaitProblem(ctx, "by-hand-facts", "bytes")
}

// sendManyFacts sends facts that are just below the limit for each account, but ten times the limit for an agent.
func (p *fixture) sendManyFacts(ctx context.Context) (string, error) {
	s, err := p.openSession(ctx)
	if err != nil {
		return "", err
	}
	var accounts []*linkv1.Account
	const count = 10 * limits.FactsPerAgentBytes / limits.FactsBytes
	for i := range count {
		accounts = append(accounts, &linkv1.Account{Name: fmt.Sprintf("by-hand-all-%d", i)})
	}
	if err := s.SendHello("all", accounts...); err != nil {
		return "", err
	}
	go func() { _ = s.WaitForClose() }()
	namespaces := []string{strings.Repeat("n", limits.FactsBytes-100)}
	for _, a := range accounts {
		if err := s.SendFacts(&linkv1.Facts{Account: a.GetName(), Namespaces: namespaces}); err != nil {
			return "", err
		}
	}
	go s.SendHeartbeats() // Storing this many accounts can take longer than a session may be silent.
	return p.awaitProblem(ctx, accounts[count-1].GetName(), "bytes")
}

// attach serves an account with a raw agent.
func (p *fixture) attach(ctx context.Context, account string) (*rawagent.Inventory, error) {
	s, err := p.openSession(ctx)
	if err != nil {
		return nil, err
	}
	if err := s.SendHello(account, &linkv1.Account{Name: account}); err != nil {
		return nil, err
	}
	return s.Attach(account)
}

func (p *fixture) changesSender(count int) func(context.Context) (string, error) {
	return func(ctx context.Context) (string, error) {
		inventory, err := p.attach(ctx, fmt.Sprint("by-hand-changes-", count))
		if err != nil {
			return "", err
		}
		_, err = inventory.Send(slices.Repeat([]cats.Change{{Kind: cats.DeleteRow, Key: cats.Key{Type: "pod"}}}, count))
		return fmt.Sprint(err), nil
	}
}

// sendBody sends a resource that contains value, and returns why the bridge rejected it.
func (p *fixture) sendBody(ctx context.Context, value string) (string, error) {
	inventory, err := p.attach(ctx, "by-hand-store")
	if err != nil {
		return "", err
	}
	objects := cats.NewInventory("by-hand-store", cats.Options{})
	changes, err := objects.Put(map[string]any{"apiVersion": "v1", "kind": "Pod",
		"metadata": map[string]any{"name": "p", "namespace": "n"}, "spec": map[string]any{"value": "VALUE"}})
	if err != nil {
		return "", err
	}
	for i := range changes {
		changes[i].Body = []byte(strings.Replace(string(changes[i].Body), `"VALUE"`, value, 1))
	}
	rejected, err := inventory.Send(changes)
	return fmt.Sprint(rejected), err
}

// metricsSender returns a function that sends oversized metrics and waits until the bridge's metrics count the
// rejection.
func (p *fixture) metricsSender(text string) func(context.Context) (string, error) {
	const counter = "\nfairlead_bridge_forwarded_metrics_refused_total "
	return func(ctx context.Context) (string, error) {
		before, err := p.readMetric(ctx, counter)
		if err != nil {
			return "", err
		}
		s, err := p.openSession(ctx)
		if err != nil {
			return "", err
		}
		err = errors.Join(s.SendHello("metrics", &linkv1.Account{Name: "by-hand-metrics"}),
			s.Send(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Metrics{Metrics: &linkv1.Metrics{Text: []byte(text)}}}))
		if err != nil {
			return "", err
		}
		return "they are left out", testenv.Wait(ctx, func(ctx context.Context) error {
			current, err := p.readMetric(ctx, counter)
			if err == nil && current == before {
				err = fmt.Errorf("%s%s", counter, current)
			}
			return err
		})
	}
}

// readMetric returns the value of one of the bridge's metrics.
func (p *fixture) readMetric(ctx context.Context, name string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, p.Bridges[0].Metrics, nil)
	if err != nil {
		return "", err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return "", err
	}
	defer func() { _ = response.Body.Close() }()
	content, err := io.ReadAll(response.Body)
	_, rest, _ := strings.Cut(string(content), name)
	value, _, _ := strings.Cut(rest, "\n")
	return value, err
}

// metricsWithSeries returns a metric with the given number of series.
func metricsWithSeries(series int) string {
	var text strings.Builder
	text.WriteString("# TYPE fairlead_agent_tenfold gauge\n")
	for i := range series {
		fmt.Fprintf(&text, "fairlead_agent_tenfold{n=\"%d\"} 1\n", i)
	}
	return text.String()
}

// sendLargeCSR sends the largest request that an unauthenticated connection allows, which is six times the limit.
func (p *fixture) sendLargeCSR(ctx context.Context) (string, error) {
	client, err := rawagent.Dial(ctx, p.Bridges[0])
	if err != nil {
		return "", err
	}
	created, err := p.createToken(ctx)
	if err != nil {
		return "", err
	}
	_, err = client.Enrol(metadata.AppendToOutgoingContext(ctx, "fairlead-token", created),
		&agentv1.EnrolRequest{Csr: make([]byte, 6*limits.CertificateRequestBytes)})
	return fmt.Sprint(err), nil
}
