// Caffeine, the cache library for Java: a program of ours that asks it what it reads, line by line.
#include <array>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <memory>
#include <sstream>

#include <fcntl.h>
#include <unistd.h>

#include <fmt/format.h>

#include "bench/cache_systems.hpp"
#include "run/local_cluster.hpp"

namespace coterie::command {

namespace {

constexpr const char* jar = "/usr/share/java/caffeine.jar";

constexpr const char* java_source = R"(
import com.github.benmanes.caffeine.cache.*;
import java.lang.management.*;
import java.nio.*;
import java.nio.file.*;
import java.util.*;
import java.util.concurrent.atomic.*;

class Asked {
  static String speed(LoadingCache<String, Integer> cache, String[] keys, int threads, long ms) throws Exception {
    var over = new AtomicBoolean();
    var gets = new AtomicLong();
    var nanos = new AtomicLong();
    var all = new ArrayList<Thread>();
    long begun = System.nanoTime();
    for (int t = 0; t < threads; t++) {
      int first = t * (keys.length / threads);
      all.add(new Thread(() -> {
        long sum = 0, n = 0;
        for (int k = first; n == 0 || !over.get(); )
          for (int i = 0; i < 1000; i++, n++) {
            sum += cache.get(keys[k]);
            if (++k == keys.length) k = 0;
          }
        if (sum >= 0) gets.addAndGet(n);
        nanos.addAndGet(ManagementFactory.getThreadMXBean().getCurrentThreadCpuTime());
      }));
    }
    for (var t : all) t.start();
    Thread.sleep(ms);
    over.set(true);
    for (var t : all) t.join();
    return gets.get() / ((System.nanoTime() - begun) / 1e9) + " " + nanos.doubleValue() / gets.get();
  }

  static double hitRatio(String file, int room) throws Exception {
    var keys = ByteBuffer.wrap(Files.readAllBytes(Path.of(file))).order(ByteOrder.nativeOrder()).asIntBuffer();
    var loads = new long[1];
    LoadingCache<Integer, Integer> cache =
        Caffeine.newBuilder().maximumSize(room).executor(Runnable::run).build(k -> { loads[0]++; return k; });
    int asked = keys.remaining();
    while (keys.hasRemaining()) cache.get(keys.get());
    return 1 - (double) loads[0] / asked;
  }

  public static void main(String[] args) throws Exception {
    var keys = Files.readAllLines(Path.of(args[0])).toArray(new String[0]);
    LoadingCache<String, Integer> cache = Caffeine.newBuilder().maximumSize(2 * keys.length).build(String::length);
    for (String k : keys) cache.get(k);
    var in = new Scanner(System.in);
    while (in.hasNext())
      System.out.println(in.next().equals("gets") ? speed(cache, keys, in.nextInt(), in.nextLong())
                                                  : hitRatio(in.next(), in.nextInt()));
  }
}
)";

class java_program {
 public:
  explicit java_program(std::size_t entries) {
    write("Asked.java", java_source);
    std::string keys;
    for (const auto& k : spread_keys(entries)) keys += k + "\n";
    write("keys", keys);
    std::array<int, 2> to{}, from{};
    if (::pipe2(to.data(), O_CLOEXEC) != 0 || ::pipe2(from.data(), O_CLOEXEC) != 0)
      throw command_error(failed, "cannot create a pipe: check the limit on open files");
    const auto close_theirs = [&] {
      ::close(to[0]);
      ::close(from[1]);
    };
    ask_ = ::fdopen(to[1], "w");
    answers_ = ::fdopen(from[0], "r");
    spawn_options o{{"java", "-cp", jar, (place_ / "Asked.java").string(), (place_ / "keys").string()}};
    o.input = to[0];
    o.output = from[1];
    try {
      java_.emplace(o);
    } catch (...) {
      close_theirs();
      end();
      throw;
    }
    close_theirs();
  }
  ~java_program() { end(); }
  java_program(const java_program&) = delete;

  cache_speed get(unsigned threads, ms lasts) {
    cache_speed r;
    std::istringstream(ask(fmt::format("gets {} {}", threads, lasts.count()))) >> r.per_s >> r.cpu_ns;
    return r;
  }
  double hit_ratio(const cache_keys& keys, std::size_t room) {
    write("asked", {reinterpret_cast<const char*>(keys.data()), keys.size() * sizeof keys[0]});
    return std::stod(ask(fmt::format("hits {} {}", (place_ / "asked").string(), room)));
  }

 private:
  std::string ask(const std::string& question) {
    fmt::print(ask_, "{}\n", question);
    std::fflush(ask_);
    std::array<char, 64> line{};
    if (std::fgets(line.data(), line.size(), answers_) == nullptr)
      throw command_error(failed, "--peer caffeine: the Java program exited; see its output above");
    return line.data();
  }
  void write(const char* file, std::string_view text) const {
    std::ofstream out(place_ / file, std::ios::binary);
    out << text;
    if (!out.flush())
      throw command_error(failed, fmt::format("cannot write to {}: free space there, or set TMPDIR", place_.string()));
  }
  /// It ends when there are no more questions.
  void end() noexcept {
    std::fclose(ask_);
    if (java_) java_->wait();
    std::fclose(answers_);
  }

  const std::filesystem::path place_ = temporary_directory("caffeine");
  const directory_guard cleanup_{place_};
  FILE *ask_ = nullptr, *answers_ = nullptr;
  std::optional<child_process> java_;
};

}  // namespace

cache_system caffeine(std::size_t entries) {
  if (!std::filesystem::exists(jar))
    throw command_error(failed, fmt::format("--peer caffeine needs {}, which is missing: install Caffeine (Debian has "
                                            "it in the package libcaffeine-java)",
                                            jar));
  if (std::system("java --list-modules 2>/dev/null | grep -q jdk.compiler") != 0)
    throw command_error(failed,
                        "no Java compiler was found for --peer caffeine: install a JDK (Debian has it in the package "
                        "default-jdk-headless)");
  const auto java = std::make_shared<java_program>(entries);
  return {"caffeine",
          "Caffeine " + std::filesystem::canonical(jar).stem().string(),
          {{"get", [java](unsigned threads, ms lasts) { return java->get(threads, lasts); }}},
          [java](const cache_keys& keys, std::size_t room) { return java->hit_ratio(keys, room); }};
}

}  // namespace coterie::command
