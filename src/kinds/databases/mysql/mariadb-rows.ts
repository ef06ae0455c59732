/**
 * Turns the rows of one snapshot into SQL, exactly. mariadb-dump keeps only six digits of a FLOAT, and converts text.
 * The source runs `READ_ROWS` for the `mariadb` client, which prints a line for each row, with tabs between the
 * fields and SQL's escapes within them. awk runs `WRITE_ROWS` on those lines.
 */

/** In the data directory: the bytes that have passed. */
export const COUNTER = ".pointsman-copied";

const TABLES = `SELECT table_schema db, table_name name, table_type = 'SYSTEM VERSIONED' has_history,
    engine IN ('MyISAM', 'Aria', 'MEMORY') lacks_snapshot, CONCAT(${quoted("table_schema")}, '.', ${quoted("table_name")}) path
  FROM information_schema.tables WHERE table_type IN ('BASE TABLE', 'SYSTEM VERSIONED')
    AND BINARY table_schema NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema')`;

/** As text, '1' could be a member or its number, and the year '0' is 2000. */
const IS_NUMBERED = "data_type IN ('enum', 'set', 'year') AND column_type <> 'year(2)'";
/** Strings go as their bytes. UUID and INET6 would mistake bytes for their packed form. */
const PREFIX = `CASE WHEN ${IS_NUMBERED} THEN '0|'
  WHEN data_type RLIKE 'char|text|binary|blob|bit|geom|point|linestring|polygon|vector' THEN '_binary' ELSE '' END`;
const COLUMN = quoted("column_name");
const AT = "ordinal_position";
const VALUE = `CASE WHEN ${IS_NUMBERED} THEN CONCAT('CAST(', ${COLUMN}, ' AS UNSIGNED)')
  WHEN data_type = 'float' THEN CONCAT('CAST(', ${COLUMN}, ' AS DOUBLE)') ELSE ${COLUMN} END`;

/**
 * Each value follows a field with its prefix, or with `?` if it is NULL. No function may touch a string: beyond
 * max_allowed_packet, the result would be NULL. A table without snapshots would stay locked while its rows are sent,
 * even with SQL_BUFFER_RESULT, but a cursor first copies them.
 */
const READ_TABLE = `SELECT GROUP_CONCAT(${COLUMN} ORDER BY ${AT}), GROUP_CONCAT('r.p', ${AT}, ', r.v', ${AT} ORDER BY ${AT}),
    GROUP_CONCAT('IF(', ${COLUMN}, ' <=> NULL, ",?", ",', ${PREFIX}, '") p', ${AT}, ', ', ${VALUE}, ' v', ${AT} ORDER BY ${AT}),
    MAX(generation_expression <=> 'ROW START') INTO @names, @fetched, @fields, @names_period
  FROM information_schema.columns WHERE table_schema = t.db AND table_name = t.name
    AND (is_generated = 'NEVER' OR generation_expression IN ('ROW START', 'ROW END'));
  IF t.has_history AND NOT @names_period THEN
    SET @names = CONCAT(@names, ', row_start, row_end'), @fields = CONCAT(@fields, ', "," p, row_start, "," q, row_end'),
      @fetched = CONCAT(@fetched, ', r.p, r.row_start, r.q, r.row_end');
  END IF;
  SELECT 'table', CONCAT(t.path, ' (', @names, ')');
  SET @query = CONCAT('SELECT ', @fields, ' FROM ', t.path, IF(t.has_history, ' FOR SYSTEM_TIME ALL', ''));
  EXECUTE IMMEDIATE IF(t.lacks_snapshot,
    CONCAT('BEGIN NOT ATOMIC FOR r IN (', @query, ') DO SELECT ', @fetched, '; END FOR; END'), @query)`;

/**
 * A server accepts no values for generated columns, and those that it computes may depend on the writer's time zone.
 * Rows are loaded in UTC. The replica then tries its default zone too, and fails if neither gives the same values.
 */
const SAME_GENERATED = `SELECT GROUP_CONCAT('SUM(CRC32(', ${COLUMN}, '))') INTO @sums FROM information_schema.columns
    WHERE table_schema = t.db AND table_name = t.name AND extra LIKE 'STORED%' AND generation_expression NOT LIKE 'ROW %';
  IF @sums IS NOT NULL THEN
    SET @query = CONCAT('(SELECT CONCAT_WS(" ", ', @sums, ') FROM ', t.path, ')');
    EXECUTE IMMEDIATE CONCAT('SELECT ', @query, ' INTO @sum');
    SET @differs = CONCAT(@query, ' <> "', @sum, '"');
    SELECT 'statement', HEX(CONCAT('IF ', @differs, ' THEN SET time_zone = DEFAULT, system_versioning_alter_history = KEEP;',
      'ALTER TABLE ', t.path, ' FORCE, ALGORITHM = COPY; SET time_zone = "+00:00"; IF ', @differs,
      ' THEN SIGNAL SQLSTATE "45000" SET MESSAGE_TEXT = ',
      QUOTE(CONCAT('generated columns would change: to accept new values, on the primary run ALTER TABLE ', t.path, ' FORCE, ALGORITHM = COPY')),
      '; END IF; END IF'));
  END IF`;

const CHECKSUM = `IF t.lacks_snapshot THEN
  SELECT 'checksum'; EXECUTE IMMEDIATE CONCAT('CHECKSUM TABLE ', t.path); END IF`;

/**
 * A snapshot does not cover names, so tables that were swapped after it would be swapped again by replication.
 * Any such statement sets `create_time`, which counts whole seconds: hence the pause before the snapshot.
 */
const SAME_TABLE = `IF (SELECT MAX(create_time) FROM information_schema.tables WHERE table_schema = t.db AND table_name = t.name) > @began
  THEN SET @why = CONCAT(t.path, ' was renamed or altered during the copy'); SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = @why; END IF`;

/**
 * A table without snapshots is read first, and must be the same afterwards as before the snapshot: a lock would let a
 * standby hold up the primary. The savepoint releases each table once it is read, so that DDL need not wait.
 */
export const READ_ROWS = `DELIMITER //
SET sql_mode = '', time_zone = '+00:00', character_set_results = NULL, group_concat_max_len = 1048576,
  max_statement_time = 0, net_write_timeout = 86400, query_cache_type = OFF, sql_big_selects = 1, sql_select_limit = ~0 //
SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ //
BEGIN NOT ATOMIC FOR t IN (${TABLES}) DO ${CHECKSUM}; END FOR; END //
SET @began = NOW() //
DO SLEEP(1.1) //
START TRANSACTION WITH CONSISTENT SNAPSHOT //
SAVEPOINT unlocked //
SELECT 'snapshot', BINLOG_GTID_POS(${status("binlog_snapshot_file")}, ${status("binlog_snapshot_position")}) //
BEGIN NOT ATOMIC
  FOR t IN (${TABLES} ORDER BY lacks_snapshot DESC) DO
    ${READ_TABLE}; ${SAME_GENERATED}; ${CHECKSUM}; ${SAME_TABLE}; ROLLBACK TO unlocked;
  END FOR;
  SELECT 'end';
END //`;

/** Joins rows into statements of about 1 MB. Fails unless the source has got to its end. */
export const WRITE_ROWS = String.raw`function flush() {
  if (size) print ";"
  total += size; size = 0
  printf "%.0f", total > "${COUNTER}"; close("${COUNTER}")
}
BEGIN {
  FS = "\t"
  print "SET NAMES utf8mb4, sql_mode = 'NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES', time_zone = '+00:00',"
  print "foreign_key_checks = 0, check_constraint_checks = 0, system_versioning_insert_history = 1;"
}
/^,/ {
  row = substr($0, 2) "\t"
  gsub(/\?\tNULL\t/, "NULL", row); gsub(/'/, "''", row); gsub(/\t/, "'", row)
  print (size ? "," : "INSERT INTO " table " VALUES ") "(" row ")"
  if ((size += length(row)) > 1000000) flush()
  next
}
{ flush() }
$1 == "snapshot" { print "SET GLOBAL gtid_slave_pos = '" $2 "';"; hasBegun = 1 }
$1 == "statement" { print "EXECUTE IMMEDIATE _utf8mb4 x'" $2 "';" }
$1 == "table" {
  table = $2
  gsub(/\\\\/, "\377", table); gsub(/\\t/, "\t", table); gsub(/\\n/, "\n", table); gsub("\377", "\\", table)
}
$1 == "checksum" && (getline) > 0 {
  if (hasBegun && sums[$1] != $2) {
    print $1 " has no snapshots, and was written during the copy: convert it to InnoDB" | "cat >&2"
    exit
  }
  sums[$1] = $2
}
$1 == "end" { isWhole = 1 }
END { exit !isWhole }`;

/** An expression for the identifier that this column holds. */
function quoted(column: string): string {
  return `CONCAT('\`', REPLACE(${column}, '\`', '\`\`'), '\`')`;
}

function status(name: string): string {
  return `(SELECT variable_value FROM information_schema.session_status WHERE variable_name = '${name}')`;
}
