
# Append to /etc/mediawiki/LocalSettings.php.
$wgEnableUploads = true;
# Sessions in the database move with it, so nobody has to log in again.
$wgSessionCacheType = CACHE_DB;
# Only the job runner runs jobs.
$wgJobRunRate = 0;
