package bridge

import (
	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/migrate/inspect"
)

func (b *Bridge) Inspector() *inspect.Inspector { return b.migrations.inspector }

func (b *Bridge) AccountRegistry() *accounts.Registry { return b.core.Registry }
