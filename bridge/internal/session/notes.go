package session

import (
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// notes keeps routing, registry and log up to date. Nothing that it does waits for the database.
type notes struct {
	session *session
	// warned are foreign accounts that the log has heard of.
	warned map[string]bool
	// epochs are the latest that the agent was told.
	epochs map[string]uint64
}

func (t *notes) run() {
	for _, n := range t.session.nextNotes() {
		t.tell(n)
	}
	t.session.tellUnassigned()
}

func (t *notes) tell(n link.Note) {
	e, cfg := t.session, t.session.service.cfg
	switch n.What {
	case link.NoteAccepted:
		cfg.Router.Serve(e.id, n.Account, false)
		cfg.Directory.Serve(e.id, n.Account)
		e.log.Info("account accepted", "account", n.Account)
	case link.NoteRefused:
		e.refuse(refusedAccount, n.Account, n.Reason)
		if cfg.Dynamic != nil {
			cfg.Dynamic.Rejected(e.id, n.Account, n.Reason)
		}
	case link.NoteWithdrawn:
		cfg.Router.Withdraw(e.id, n.Account)
		cfg.Directory.Withdraw(e.id, n.Account)
		e.handOver(n.Account)
	case link.NoteAttached, link.NoteContinued:
		if t.epochs == nil {
			t.epochs = map[string]uint64{}
		}
		t.epochs[n.Account] = n.Epoch
		cfg.Router.Serve(e.id, n.Account, true)
		e.log.Info("account attached", "account", n.Account, "epoch", n.Epoch,
			"continues", n.What == link.NoteContinued)
	case link.NoteDetached:
		cfg.Router.Serve(e.id, n.Account, false)
		e.log.Info("account detached", "account", n.Account, "epoch", n.Epoch, "reason", n.Reason)
		e.handOver(n.Account)
	case link.NoteStandby:
		cfg.Router.Serve(e.id, n.Account, false)
		e.log.Info("agent is on standby for an account", "account", n.Account, "reason", n.Reason)
	case link.NoteRejected:
		e.service.refusals.WithLabelValues(refusedItem).Inc()
		e.log.Warn("cache item cannot be stored", "account", n.Account, "group", groupName(n.Group), "key", n.Key,
			"reason", n.Reason)
	case link.NoteDiffers:
		e.log.Info("cached rows differ from the cluster; resyncing", "account", n.Account, "group", groupName(n.Group))
	case link.NoteGaveUp:
		e.log.Error("cached rows still differ from the cluster after two resyncs", "account", n.Account, "group", groupName(n.Group))
	case link.NoteSwept:
		e.log.Info("deleted obsolete cache rows", "account", n.Account, "group", groupName(n.Group), "rows", n.Key)
	case link.NoteDiscarded:
		if !e.serves(n.Account) {
			t.foreign(n, refusedInventory, "the session does not serve this account")
			return
		}
		if n.Epoch > t.epochs[n.Account] {
			t.foreign(n, refusedEpoch, "the epoch was not assigned to this session")
			return
		}
		e.service.refusals.WithLabelValues(refusedLate).Inc()
		e.log.Debug("late frame ignored", "account", n.Account, "epoch", n.Epoch, "reason", n.Reason)
	case link.NoteDraining:
		cfg.Router.Drain(e.id)
	case link.NoteAgreed, link.NoteChecked, link.NoteRemembered:
		// the actor's, and for those who wait for a resync
	}
}

// maximumForeign bounds how many accounts a session is warned about.
const maximumForeign = 100

// foreign counts a frame about what the session does not have. It is said in the log once for each account: what an
// agent sends over and over must not fill it.
func (t *notes) foreign(n link.Note, what, reason string) {
	e := t.session
	if n.Reason != "" {
		what = refusedFacts
	}
	if t.warned == nil {
		t.warned = map[string]bool{}
	}
	if key := what + " " + n.Account; !t.warned[key] && len(t.warned) < maximumForeign {
		t.warned[key] = true
		e.refuse(what, n.Account, reason+"; further frames of this type are counted but not logged", "epoch", n.Epoch)
		return
	}
	e.service.refusals.WithLabelValues(what).Inc()
}

// tellRefused tells which of the accounts that the agent declares now it does not get.
func (e *session) tellRefused(verdicts []*linkv1.AccountVerdict) {
	reasons := map[string]string{}
	for _, v := range verdicts {
		if !v.GetAccepted() {
			reasons[v.GetAccount()] = v.GetReason()
		}
	}
	if r := e.service.cfg.Refused; r != nil && e.ctx.Err() == nil {
		r.Judged(e.id, e.identity.Subject(), e.name(), reasons)
	}
}

// refuse counts and logs what an agent asked for and does not get. more are keys and values for the log.
func (e *session) refuse(what, account, reason string, more ...any) {
	e.service.refusals.WithLabelValues(what).Inc()
	may, last := e.service.complaints.another(what+" "+e.identity.Subject(), time.Now())
	if !may {
		return
	}
	if last {
		reason += "; similar rejections are counted but not logged for the next few minutes"
	}
	e.log.Warn("agent rejected",
		append([]any{"what", what, "agent", e.name(), "identity", e.identity.ID(), "account", account,
			"reason", reason}, more...)...)
}

func groupName(g *linkv1.Group) string {
	if g.GetRelType() == "" {
		return g.GetType()
	}
	return g.GetType() + "→" + g.GetRelType()
}
