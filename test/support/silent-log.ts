/** A logger that discards everything. */
export const SILENT_LOG = { debug() {}, info() {}, warn() {}, error() {} };
