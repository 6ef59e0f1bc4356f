-- +goose Up
CREATE TABLE fairlead_agent_upgrade (
  id         varchar(255) COLLATE "C" NOT NULL,
  account    varchar(255) COLLATE "C" NOT NULL,
  namespace  varchar(255) COLLATE "C" NOT NULL,
  deployment varchar(255) COLLATE "C" NOT NULL,
  bridge     varchar(255) COLLATE "C" NOT NULL,
  caller     varchar(255) COLLATE "C" NOT NULL,
  expires    bigint NOT NULL,
  PRIMARY KEY (id)
);

-- +goose Down
DROP TABLE fairlead_agent_upgrade;
