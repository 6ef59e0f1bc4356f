sql:
  enabled: true
  cache: {enabled: true}
  connectionPools:
    default:
      default: true
      user: clouddriver_service
      password: ${CLOUDDRIVER_MARIADB}
      jdbcUrl: jdbc:mysql://mariadb:3306/clouddriver
  migration:
    user: clouddriver_migrate
    password: ${CLOUDDRIVER_MARIADB}
    jdbcUrl: jdbc:mysql://mariadb:3306/clouddriver
