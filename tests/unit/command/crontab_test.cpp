// Lines of crontabs as jobs: settings, commands with their input, ids, and what can't be a job.
#include <algorithm>
#include <string>
#include <vector>

#include "catch.hpp"
#include "commands/crontab.hpp"

namespace coterie::command {
namespace {

crontab_job only_job(std::string_view text, bool of_system = false) {
  const auto tab = parse_crontab(text, of_system);
  INFO(text);
  for (const auto& p : tab.problems) UNSCOPED_INFO(p.line << ": " << p.text);
  REQUIRE(tab.problems.empty());
  REQUIRE(tab.jobs.size() == 1);
  return tab.jobs[0];
}
std::string command_of(std::string_view text) { return only_job(text).command; }

/// "3: text" of the only one.
std::string only_problem(std::string_view text, bool of_system = false) {
  const auto tab = parse_crontab(text, of_system);
  INFO(text);
  REQUIRE(tab.problems.size() == 1);
  return std::to_string(tab.problems[0].line) + ": " + tab.problems[0].text;
}
std::vector<std::size_t> lines_of(const std::vector<crontab_remark>& remarks) {
  std::vector<std::size_t> lines;
  for (const auto& r : remarks) lines.push_back(r.line);
  return lines;
}
bool has(const std::string& text, std::string_view part) {
  UNSCOPED_INFO(text);
  return text.find(part) != text.npos;
}

TEST_CASE("a command that ends in the background gets a note") {
  const auto tab = parse_crontab("@daily a &\n@daily b 2>&1\n@daily c \\&\n@daily d & wait\n@daily e&%input\n", false);
  CHECK(tab.jobs.size() == 5);
  CHECK(lines_of(tab.notes) == std::vector<std::size_t>{1, 5});
}

TEST_CASE("a user's crontab") {
  const auto tab = parse_crontab(
      "# m h  dom mon dow   command\n"
      "\n"
      "  30 2 * * *\t/usr/local/bin/backup --full  \n"
      "@hourly   cd /srv && ./reindex.sh\n",
      false);
  CHECK(tab.problems.empty());
  CHECK(tab.notes.empty());
  REQUIRE(tab.jobs.size() == 2);
  CHECK(tab.jobs[0].line == 3);
  CHECK(tab.jobs[0].schedule == "0 30 2 * * ?");
  CHECK(tab.jobs[0].command == "/usr/local/bin/backup --full");
  CHECK(tab.jobs[0].zone.empty());
  CHECK(tab.jobs[0].user.empty());
  CHECK(tab.jobs[1].schedule == "0 0 * * * ?");
  CHECK(tab.jobs[1].command == "cd /srv && ./reindex.sh");
}

TEST_CASE("a system's crontab names users") {
  const auto job = only_job("17 * * * * root    cd / && run-parts --report /etc/cron.hourly\n", true);
  CHECK(job.user == "root");
  CHECK(job.command == "cd / && run-parts --report /etc/cron.hourly");
  CHECK(only_job("@daily www-data x", true).user == "www-data");
  CHECK(only_job("-@daily root x", true).user == "root");  // which keeps it out of the log
  CHECK(has(only_problem("0 0 * * * /usr/bin/backup --full", true), "1: '/usr/bin/backup' is not a valid user name"));
  CHECK(has(only_problem("0 0 * * * root", true), "no command"));
  CHECK(lines_of(parse_crontab("0 0 * * * root x\n1 0 * * * root y\n", false).notes) == std::vector<std::size_t>{1});
}

TEST_CASE("names for times") {
  CHECK(only_job("@midnight x").schedule == only_job("0 0 * * * x").schedule);
  CHECK(only_job("@daily x").schedule == only_job("0 0 * * * x").schedule);
  CHECK(only_job("@hourly x").schedule == only_job("0 * * * * x").schedule);
  CHECK(only_job("@weekly x").schedule == only_job("0 0 * * 0 x").schedule);
  CHECK(only_job("@monthly x").schedule == only_job("0 0 1 * * x").schedule);
  CHECK(only_job("@yearly x").schedule == only_job("0 0 1 1 * x").schedule);
  CHECK(only_job("@annually x").schedule == only_job("0 0 1 1 * x").schedule);
  CHECK(has(only_problem("\n@reboot x"), "2: @reboot is not supported"));
  CHECK(has(only_problem("@sometimes x"), "@sometimes is not known"));
}

TEST_CASE("percent signs end the command and the lines of its input") {
  CHECK(command_of("@daily date +\\%F") == "date +%F");
  CHECK(command_of("@daily echo a\\b \\\\ c\\") == "echo a\\b \\\\ c\\");
  CHECK(command_of("@daily mail joe%Joe,%%Where are your kids?%") ==
        "printf %s 'Joe,\n\nWhere are your kids?\n' | '/bin/sh' -c 'mail joe'");
  CHECK(command_of("@daily cat%100 \\% of it's") == "printf %s '100 % of it'\\''s\n' | '/bin/sh' -c 'cat'");
  CHECK(command_of("@daily cat%") == "cat");
  CHECK(has(only_problem("@daily %x"), "no command"));
}

TEST_CASE("settings hold for the lines below them") {
  const auto tab =
      parse_crontab("@daily a\nPATH=/bin:/usr/bin\n@daily b\nPATH=/bin\nA = it's  here \n@daily c\n", false);
  REQUIRE(tab.jobs.size() == 3);
  CHECK(tab.jobs[0].command == "a");
  CHECK(tab.jobs[1].command == "export PATH='/bin:/usr/bin'; b");
  CHECK(tab.jobs[2].command == "export A='it'\\''s  here' PATH='/bin'; c");
}

TEST_CASE("settings are read as cron reads them") {
  const auto value = [](std::string_view line) {
    const auto c = command_of(std::string(line) + "\n@daily x");
    return c.substr(0, c.rfind("; "));
  };
  CHECK(value("A=1") == "export A='1'");
  CHECK(value("  A\t=\t1  ") == "export A='1'");
  CHECK(value("A=\" 1 \"  ") == "export A=' 1 '");
  CHECK(value("'A'=' 1 '") == "export A=' 1 '");
  CHECK(value("A=\"\"") == "export A=''");
  CHECK(value("A=") == "export A=''");
  CHECK(value("A=x \"y\"") == "export A='x \"y\"'");
  CHECK(value("A=$HOME/x # y") == "export A='$HOME/x # y'");  // neither variables nor comments
  CHECK(value("TZ=Europe/Berlin") == "export TZ='Europe/Berlin'");
  CHECK(value("HOME=/srv") == "export HOME='/srv'; cd || exit");
  CHECK(command_of("LOGNAME=joe\nUSER=joe\n@daily x") == "x");  // cron sets them itself
  CHECK(has(only_problem("A=\"1"), "neither a setting"));
  CHECK(has(only_problem("A=\"1\" 2"), "neither a setting"));
  CHECK(has(only_problem("A-B=1"), "'A-B' is not a valid name"));
  CHECK(command_of("* * * * * A=1 x") == "A=1 x");
}

TEST_CASE("CRON_TZ is the zone of the times below it") {
  const auto tab =
      parse_crontab("@daily x\nCRON_TZ=Asia/Tokyo\n@daily x\nCRON_TZ=\"Europe/Berlin\"\n@daily y\n", false);
  REQUIRE(tab.jobs.size() == 3);
  CHECK(tab.jobs[0].zone.empty());
  CHECK(tab.jobs[1].zone == "Asia/Tokyo");
  CHECK(tab.jobs[1].id == tab.jobs[0].id + ".2");
  CHECK(tab.jobs[2].zone == "Europe/Berlin");
  CHECK(tab.jobs[2].command == "y");
}

TEST_CASE("what crons take in different ways is told") {
  const auto note = [](const std::string& text) {
    const auto tab = parse_crontab(text, false);
    REQUIRE(tab.jobs.size() == 1);
    REQUIRE(tab.notes.size() == 1);
    return tab.notes[0].text;
  };
  CHECK(has(note("CRON_TZ=Asia/Tokyo\n0 9 * * * x"), "Debian's cron would use the machine's"));
  CHECK(has(note("RANDOM_DELAY=30\n0 9 * * * x"), "Debian's cron would start them on time"));
  CHECK(has(note("0 9 * * * -n x"), "options before a command"));
  CHECK(parse_crontab("@daily a\nRANDOM_DELAY=30\n@daily b\nRANDOM_DELAY=0\n@daily c\n", false).jobs[1].delay ==
        std::chrono::minutes(30));
  CHECK(parse_crontab("RANDOM_DELAY=30\nRANDOM_DELAY=0\n@daily c\n", false).jobs[0].delay == std::chrono::minutes(0));
  CHECK(command_of("0 1 * * * -n -q /srv/backup -n") == "/srv/backup -n");
  CHECK(only_job("0 1 * * * root -n x", true).command == "x");
  CHECK(has(only_problem("0 1 * * * -x y"), "'-x' is neither a command nor a cron option"));
  CHECK(has(only_problem("0 1 * * * -n"), "no command"));
  CHECK(has(only_problem("RANDOM_DELAY=soon"), "must be a number of minutes"));
  CHECK(has(only_problem("RANDOM_DELAY=100000"), "1440 at most"));
}

TEST_CASE("another shell") {
  CHECK(command_of("SHELL=/bin/sh\n@daily x") == "export SHELL='/bin/sh'; x");
  CHECK(command_of("SHELL=/bin/bash\n@daily [[ a = 'a' ]]") ==
        "export SHELL='/bin/bash'; exec '/bin/bash' -c '[[ a = '\\''a'\\'' ]]'");
  const auto tab =
      parse_crontab("@daily a\nSHELL=/usr/bin/fish\n@daily b\n@daily c\n1 x\nSHELL=/bin/sh\n@daily d\n", false);
  CHECK(tab.jobs.size() == 2);
  CHECK(lines_of(tab.problems) == std::vector<std::size_t>{2, 5});
  CHECK(has(tab.problems[0].text, "not a Bourne shell, so the jobs below it, 2 in all, are skipped"));
}

TEST_CASE("ids stay, and say what runs") {
  // A change here makes jobs anew when people import their crontabs again.
  CHECK(only_job("30 2 * * * /usr/local/bin/backup --full").id == "cron.backup.f6284e78");
  CHECK(only_job("30  2 * * *   /usr/local/bin/backup --full \r\n").id == "cron.backup.f6284e78");
  CHECK(only_job("PATH=/bin\n30 2 * * * /usr/local/bin/backup --full").id == "cron.backup.f6284e78");
  CHECK(only_job("31 2 * * * /usr/local/bin/backup --full").id != "cron.backup.f6284e78");
  CHECK(only_job("30 2 * * * a x", true).id != only_job("30 2 * * * b x", true).id);
  const auto name = [](const std::string& command) {
    const auto id = only_job("@daily " + command).id;
    return id.substr(5, id.rfind('.') - 5);
  };
  CHECK(name("cd /srv && nice -n 10 ./reindex.sh > /dev/null") == "reindex.sh");
  CHECK(name("test -x /usr/sbin/anacron || { cd / && run-parts --report /etc/cron.daily; }") == "run-parts");
  CHECK(name("[ -x /a ] && if [ ! -d /b ]; then /usr/sbin/invoke-rc.d anacron start; fi") == "invoke-rc.d");
  CHECK(name("LC_ALL=C \"$HOME/bin/daily.job\"") == "daily.job");
  CHECK(name("/usr/bin/python3 -u /opt/t\xc3\xa4glich.py") == "tglich.py");
  CHECK(name(": 1 2") == "command");
}

TEST_CASE("equal lines are one job") {
  const auto tab = parse_crontab("@daily x\n@daily x\nA=1\n@daily x\n0 0 * * * x\n", false);
  REQUIRE(tab.jobs.size() == 2);
  CHECK(tab.jobs[1].id == tab.jobs[0].id + ".2");  // has another setting
  CHECK(lines_of(tab.notes) == std::vector<std::size_t>{2, 5});
  CHECK(has(tab.notes[0].text, "duplicates line 1"));
  CHECK(has(tab.notes[1].text, "duplicates line 4"));
}

TEST_CASE("files as people save them") {
  CHECK(command_of("@daily x\r\n") == "x");
  CHECK(command_of("A=1\r\n\t@daily\tx \t\r\n\r\n") == "export A='1'; x");
  CHECK(command_of("@daily cat%x\r\n") == "printf %s 'x\n' | '/bin/sh' -c 'cat'");
  CHECK(command_of("# t\xe4glich\n@daily x") == "x");  // Latin-1 in a comment
  CHECK(has(only_problem("@daily echo t\xe4glich"), "not UTF-8"));
  CHECK(command_of("@daily echo t\xc3\xa4glich \xf0\x9f\x90\x98") == "echo t\xc3\xa4glich \xf0\x9f\x90\x98");
  for (const char* bad :
       {"\xc0\xaf", "\xe0\x80\x80", "\xed\xa0\x80", "\xf4\x90\x80\x80", "\xf0\x80\x80\x80", "\xc3", "\x80"})
    CHECK(has(only_problem(std::string("@daily ") + bad), "not UTF-8"));
  CHECK(has(only_problem(std::string("@daily x\0y", 10)), "zero byte"));
  CHECK(parse_crontab("", false).jobs.empty());
  CHECK(parse_crontab("\n\r\n \n#\n", true).problems.empty());
}

TEST_CASE("a bad line stops no other") {
  const auto tab = parse_crontab("hello\n@daily a\n61 * * * * b\n* * * *\n-\n* * * * * * c\n@daily d", false);
  CHECK(tab.jobs.size() == 2);
  CHECK(lines_of(tab.problems) == std::vector<std::size_t>{1, 3, 4, 5, 6});
}

TEST_CASE("limits") {
  CHECK(has(only_problem("@daily x\nA=" + std::string(65'000, 'a') + "\n@daily y"), "3: with the settings above it"));
  std::string many;
  for (std::size_t i = 0; i <= most_crontab_jobs + 5; ++i) many += "@daily x" + std::to_string(i) + "\n";
  const auto tab = parse_crontab(many, false);
  CHECK(tab.jobs.size() == most_crontab_jobs);
  REQUIRE(tab.problems.size() == 1);
  CHECK(tab.problems[0].line == most_crontab_jobs + 1);
}

}  // namespace
}  // namespace coterie::command
