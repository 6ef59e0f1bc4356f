# Starts MySQL. On an empty volume, it first sets the root password and runs the mounted initialization scripts.
set -eu
export MYSQL_UNIX_PORT=/tmp/mysql.sock
echo '!includedir /etc/mysql/conf.d' >/etc/my.cnf
server="/usr/mysql/bin/mysqld --user=root --datadir=/var/lib/mysql --mysqlx=0"
if [ ! -d /var/lib/mysql/mysql ]; then
  $server --initialize-insecure
  # MariaDB's client needs this authentication plugin. The users that the scripts create get MySQL's default.
  echo "ALTER USER root@localhost IDENTIFIED WITH mysql_native_password BY '$MYSQL_ROOT_PASSWORD';" >/tmp/root.sql
  $server --skip-networking --init-file=/tmp/root.sql &
  until MYSQL_PWD=$MYSQL_ROOT_PASSWORD mysql --user=root -e 'DO 1'; do
    kill -0 $!
    sleep 1
  done
  for script in /docker-entrypoint-initdb.d/*.sh; do "$script"; done
  kill $!
  wait
fi
exec $server
