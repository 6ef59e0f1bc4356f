# The team's database.
sql:
  enabled: true
  cache: {enabled: true}
  migration: {user: cd_migrate, password: password-from-profile, jdbcUrl: "jdbc:mysql://mysql/cd"}
