package dynamic

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/store"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file is about changes that no agent takes: what was in force before is kept for agents that start anew.

// inForce is what an agent serves of an account.
type inForce struct {
	Definition string
	Kubeconfig []byte
}

// former seals what agents serve of an account that is about to change.
func (s *Service) former(ctx context.Context, row store.Dynamic) ([]byte, error) {
	sealed, _, err := s.o.Store.Kubeconfigs(ctx, []string{row.Name})
	if err != nil {
		return nil, err
	}
	kubeconfig, err := s.o.Key.Open(store.SecretPrefix+row.Name, sealed[row.Name])
	if err != nil {
		return []byte{}, nil //nolint:nilerr // with a lost key there is nothing to keep: a new kubeconfig helps
	}
	content, err := json.Marshal(inForce{row.Definition, kubeconfig})
	if err != nil {
		return nil, err
	}
	return s.o.Key.Seal(store.FormerPrefix+row.Name, content)
}

// giveFormer gives accounts to agents as they were before a change that is refused.
func (s *Service) giveFormer(ctx context.Context, due map[string][]*session) error {
	names := make([]string, 0, len(due))
	for name := range due {
		names = append(names, name)
	}
	sealed, err := s.o.Store.Formers(ctx, names)
	if err != nil {
		return err
	}
	for name, sessions := range due {
		var was inForce
		content, err := s.o.Key.Open(store.FormerPrefix+name, sealed[name])
		if err == nil {
			err = json.Unmarshal(content, &was)
		}
		if err != nil {
			s.o.Log.Warn("cannot load the account's previous revision for agents", "account", name,
				"error", fmt.Errorf("cannot decrypt previous revision: %w", err))
		}
		s.sendFormer(name, was, err == nil, sessions)
	}
	return nil
}

func (s *Service) sendFormer(name string, was inForce, opened bool, sessions []*session) {
	s.mu.Lock()
	defer s.mu.Unlock()
	row, now := s.rows[name], time.Now()
	for _, m := range sessions {
		if row.Former == 0 || s.sessions[m.ID] != m || m.due(row, now) != row.Former {
			continue
		}
		sent := m.sent[name]
		if sent.revision != row.Revision || sent.attempt != row.Attempt {
			sent = sending{revision: row.Revision, attempt: row.Attempt}
		}
		sent.former = true
		if settled := now.Add(ActivateTime); sent.again.Before(settled) {
			sent.again = settled // an agent takes one at a time
		}
		m.sent[name] = sent
		if opened {
			m.Assign(&linkv1.Assign{
				Account:    name,
				Revision:   row.Former,
				Definition: []byte(was.Definition),
				Kubeconfig: was.Kubeconfig,
			})
		}
	}
}
