//! A MariaDB or MySQL server for one test, and its command-line client.

use std::path::{Path, PathBuf};
use std::process::Command;

use node_adapters::{Endpoint, Kind, RotationTarget, Tls, connect};

use crate::cases::{Client, Session, login};
use crate::end_state::Owner;
use crate::manual::commands;
use crate::servers::{Server, as_nobody, chown_to_server_user, folder, free_port, install_cached, installed, run, wait_until};
use crate::sessions::open_session;
use crate::test_ca::TEST_CA;
use crate::unreachable::http_context;

const SETUP_SQL: &str = "
    CREATE DATABASE shop; CREATE TABLE shop.orders (id INT); CREATE TABLE shop.invoices (id INT);
    CREATE USER app IDENTIFIED BY 'set by hand';
    CREATE ROLE readers; GRANT SELECT ON shop.orders TO readers;";

/// Passes every password policy of these tests.
const STRONG_PASSWORD: &str = "A-Password-For-Every-Policy-2468-+-+-+-+";

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Flavor {
    Mariadb,
    /// From the folder that `MYSQL_BIN` names.
    Mysql,
}

pub(crate) struct Database {
    pub(crate) server: Server,
    flavor: Flavor,
    client: PathBuf,
}

pub(crate) struct Shell {
    folder: PathBuf,
    port: u16,
    flavor: Flavor,
    client: PathBuf,
}

impl Flavor {
    pub(crate) fn choose<T>(self, mariadb: T, mysql: T) -> T {
        if self == Flavor::Mariadb { mariadb } else { mysql }
    }

    /// Statements for MariaDB, changed as the manual says for MySQL.
    pub(crate) fn dialect(self, sql: &str) -> String {
        self.choose(sql.to_owned(), sql.replace("CONNECTION ADMIN", "CONNECTION_ADMIN").replace(" FOR ", " TO "))
    }

    /// The installer, the server and the client.
    fn programs(self) -> Option<[PathBuf; 3]> {
        if self == Flavor::Mariadb {
            let program = |name| installed(name, "mariadb-server");
            return Some([program("mariadb-install-db")?, program("mariadbd")?, program("mariadb")?]);
        }
        let Some(folder) = std::env::var_os("MYSQL_BIN").filter(|folder| !folder.is_empty()) else {
            eprintln!("NOT CHECKED: set MYSQL_BIN to the folder with mysqld and mysql of MySQL 8.4");
            return None;
        };
        Some(["mysqld", "mysqld", "mysql"].map(|name| Path::new(&folder).join(name)))
    }

    fn install(self, installer: &Path, folder: &Path) {
        let command = as_nobody(installer);
        let options: &[&str] = self.choose(
            &["--auth-root-authentication-method=normal", "--skip-test-db", "--skip-name-resolve"],
            &["--initialize-insecure", "--innodb-flush-log-at-trx-commit=0", "--innodb-doublewrite=OFF"],
        );
        run(Command::new(&command[0]).args(&command[1..]).args(storage_options(folder)).args(options).current_dir(folder));
    }
}

impl Database {
    /// Starts a server with the administrator from the manual, and a user `app` that gets its privileges from the manual's role.
    pub(crate) fn start(flavor: Flavor, settings: &[&str]) -> Option<Database> {
        let [installer, program, client] = flavor.programs()?;
        let folder = folder();
        let port = free_port();
        let at = |name: &str| folder.join(name).to_str().unwrap().to_owned();
        install_cached(&installer, &folder, || flavor.install(&installer, &folder));
        chown_to_server_user(&folder);
        let mut command = as_nobody(&program);
        command.extend(storage_options(&folder));
        command.extend([
            format!("--socket={}", at("socket")),
            format!("--port={port}"),
            "--bind-address=127.0.0.1".to_owned(),
            format!("--ssl-ca={}", at("ca.pem")),
            format!("--ssl-cert={}", at("server.pem")),
            format!("--ssl-key={}", at("server.key")),
            "--general-log=1".to_owned(),
            format!("--general-log-file={}", at("general.log")),
            "--skip-name-resolve".to_owned(),
            "--innodb-flush-log-at-trx-commit=0".to_owned(),
            "--innodb-buffer-pool-size=16M".to_owned(),
        ]);
        let own: &[&str] =
            flavor.choose(&["--plugin-load-add=auth_ed25519"], &["--mysqlx=OFF", "--performance-schema=OFF", "--sync-binlog=0"]);
        command.extend(own.iter().chain(settings).map(|setting| (*setting).to_owned()));
        let server = Database { server: Server::start(folder, port, command, "KILL"), flavor, client };
        server.wait();
        let shell = server.shell();
        assert_eq!(
            Path::new(&shell.run_as_owner("SELECT @@tmpdir")),
            server.server.folder,
            "servers must not share temporary tables"
        );
        shell.run_as_owner(SETUP_SQL);
        shell.run_as_owner(&flavor.dialect(&commands("MySQL and MariaDB", 0)));
        shell.run_as_owner(&flavor.dialect(&commands("MySQL and MariaDB", 1)));
        shell.run_as_owner(
            "REVOKE SELECT, INSERT, UPDATE, DELETE ON shop.* FROM shop_app; GRANT SELECT ON shop.orders TO shop_app",
        );
        shell.run_as_owner("GRANT readers TO holdfast WITH ADMIN OPTION");
        Some(server)
    }

    pub(crate) fn wait(&self) {
        let shell = self.shell();
        wait_until("the server answers", || shell.command().args(["-e", "SELECT 1"]).output().unwrap().status.success());
    }

    pub(crate) fn shell(&self) -> Shell {
        Shell { folder: self.server.folder.clone(), port: self.server.port, flavor: self.flavor, client: self.client.clone() }
    }

    pub(crate) fn target(&self, user: &str, password: &str) -> Box<dyn RotationTarget> {
        connect(endpoint(self.server.port), login(user, password), http_context())
    }
}

/// Keeps every file of a server in its own folder. On start, MariaDB deletes all temporary tables in `tmpdir`, which crashes
/// another server that is using one.
fn storage_options(folder: &Path) -> [String; 3] {
    let folder = folder.display();
    ["--no-defaults".to_owned(), format!("--datadir={folder}/data"), format!("--tmpdir={folder}")]
}

pub(crate) fn endpoint(port: u16) -> Endpoint {
    let tls = Tls::Verified { ca_pem: Some(TEST_CA.pem()) };
    Endpoint { kind: Kind::Mysql, address: format!("127.0.0.1:{port}"), database: String::new(), tls }
}

impl Shell {
    fn client(&self) -> Command {
        let mut shell = Command::new(&self.client);
        shell.args(["--no-defaults", "-N", "-B", "--default-character-set=utf8mb4"]);
        shell
    }

    /// A client that connects as the server's owner, over the Unix socket.
    fn command(&self) -> Command {
        let mut shell = self.client();
        shell.arg("-uroot").arg(format!("--socket={}", self.folder.join("socket").display()));
        shell
    }

    pub(crate) fn run_as_owner(&self, sql: &str) -> String {
        run(self.command().args(["-e", sql])).trim().to_owned()
    }

    /// A client that connects as an application, over TCP.
    fn application(&self, user: &str, password: &str) -> Command {
        let mut shell = self.client();
        shell.args(["-n", "-h127.0.0.1", &format!("-P{}", self.port), &format!("-u{user}")]);
        shell.arg(format!("--ssl-ca={}/ca.pem", self.folder.display())).env("MYSQL_PWD", password);
        shell
    }

    pub(crate) fn runs(&self, user: &str, password: &str, sql: &str) -> bool {
        self.application(user, password).args(["-e", sql]).output().unwrap().status.success()
    }
}

impl Client for Shell {
    fn can_access(&self, user: &str, password: &str, resource: &str) -> bool {
        self.runs(user, password, &format!("SELECT count(*) FROM shop.{resource}"))
    }

    fn allow_invoices(&self) {
        self.run_as_owner("GRANT SELECT ON shop.invoices TO shop_app");
    }

    fn open_session(&self, user: &str, password: &str) -> Option<Box<dyn Session>> {
        let mut shell = self.application(user, password);
        shell.args(["-e", "SELECT 'here'; SELECT SLEEP(600)"]);
        open_session(&mut shell, "here")
    }
}

impl Owner for Shell {
    fn change_first_user(&self, round: usize) {
        let (limits, policy) = self.flavor.choose(
            (" MAX_STATEMENT_TIME 600", ""),
            (
                "",
                " PASSWORD HISTORY 3 PASSWORD REQUIRE CURRENT FAILED_LOGIN_ATTEMPTS 9 PASSWORD_LOCK_TIME 2 COMMENT 'the shop''s'",
            ),
        );
        if round == 0 {
            self.run_as_owner(&format!(
                "CREATE ROLE earlier, later; GRANT earlier TO holdfast WITH ADMIN OPTION; GRANT later TO holdfast WITH ADMIN OPTION;
                 GRANT earlier TO app; GRANT readers TO app WITH ADMIN OPTION; CREATE USER app@'10.%' IDENTIFIED BY '{STRONG_PASSWORD}';
                 ALTER USER app REQUIRE SSL WITH MAX_USER_CONNECTIONS 7{limits} PASSWORD EXPIRE INTERVAL 90 DAY{policy}"
            ));
            return;
        }
        let (limits, policy) = self.flavor.choose(
            (" MAX_STATEMENT_TIME 0", ""),
            ("", " PASSWORD HISTORY DEFAULT FAILED_LOGIN_ATTEMPTS 0 PASSWORD_LOCK_TIME 0"),
        );
        self.run_as_owner(&format!(
            "REVOKE earlier FROM app; GRANT later TO app; REVOKE readers FROM app; GRANT readers TO app; DROP USER app@'10.%';
             ALTER USER app REQUIRE NONE WITH MAX_USER_CONNECTIONS 0 MAX_QUERIES_PER_HOUR 5000{limits} PASSWORD EXPIRE DEFAULT{policy}"
        ));
    }

    fn user_privileges(&self, user: &str) -> String {
        let hosts = self.run_as_owner(&format!("SELECT host FROM mysql.user WHERE user = '{user}' ORDER BY 1"));
        let hex = self.flavor.choose("", "SET print_identified_with_as_hex = 1;");
        let shown = hosts
            .lines()
            .map(|host| self.run_as_owner(&format!("{hex} SHOW CREATE USER {user}@'{host}'; SHOW GRANTS FOR {user}@'{host}'")));
        let is_hash = |word: &&str| word.starts_with("0x") || word.starts_with("'*");
        let without_hash = |line: &str| match line.split_once(" '$A$") {
            // MySQL prints a hash as text if its random salt happens to be printable. It may then contain spaces and quotes.
            Some((before, rest)) => {
                let end = [" DEFAULT ROLE ", " REQUIRE "].iter().filter_map(|clause| rest.find(clause)).min().unwrap();
                format!("{before}{}", &rest[end..])
            }
            None => line.split(' ').filter(|word| !is_hash(word)).collect::<Vec<_>>().join(" "),
        };
        let mut lines: Vec<String> = shown.collect::<Vec<_>>().iter().flat_map(|shown| shown.lines().map(without_hash)).collect();
        lines.sort();
        lines.join("\n").replace(&format!("`{user}`@"), "USER@").replace(&format!("\"{user}\"@"), "USER@")
    }

    fn add_password(&self, user: &str, password: &str) -> bool {
        let current = format!("SELECT authentication_string FROM mysql.user WHERE user = '{user}'");
        self.run_as_owner(&match self.flavor {
            Flavor::Mysql => format!("ALTER USER {user} IDENTIFIED BY '{password}' RETAIN CURRENT PASSWORD"),
            Flavor::Mariadb => format!(
                "SET @strict = @@strict_password_validation; SET GLOBAL strict_password_validation = 0; ALTER USER {user} IDENTIFIED VIA \
                 mysql_native_password USING '{}' OR mysql_native_password USING PASSWORD('{password}'); \
                 SET GLOBAL strict_password_validation = @strict",
                self.run_as_owner(&current)
            ),
        });
        true
    }
}
