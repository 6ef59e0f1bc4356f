-- +goose Up
CREATE TABLE IF NOT EXISTS fairlead_return (
  account varchar(255) COLLATE "C" NOT NULL,
  cause   varchar(16) COLLATE "C" NOT NULL,
  phase   varchar(16) COLLATE "C" NOT NULL,
  outcome varchar(16) COLLATE "C" NOT NULL,
  since   bigint NOT NULL,
  PRIMARY KEY (account)
);

-- +goose Down
DROP TABLE fairlead_return;
