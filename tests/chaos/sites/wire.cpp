// The network between hosts, for kernels without netem: a TUN device for each, and a rule for each direction between
// two of them. Knows IPv4 and the heads of TCP and UDP, nothing of what is said.
//
// usage: chaos_wire HOSTS     makes the devices wire0, wire1, ..., and ends with its input
//
// Each line of the input is an order, and is answered by a line of JSON with what was counted so far:
//   address HOST A.B.C.D      packets to that address go there, and those to its former one nowhere
//   link FROM TO DELAY_US JITTER_US LOSS CUT MTU TOLD      as in `rule`
//   forget HOST               its TCP connections pass no more, as when a NAT has lost its state; new ones do
//   count
#include <algorithm>
#include <array>
#include <bitset>
#include <cerrno>
#include <chrono>
#include <cstdint>
#include <iostream>
#include <map>
#include <random>
#include <span>
#include <sstream>
#include <stdexcept>
#include <string>
#include <system_error>
#include <vector>

#include <arpa/inet.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <poll.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <unistd.h>

namespace {

using steady = std::chrono::steady_clock;
using std::chrono::microseconds;
using packet = std::span<const std::uint8_t>;

constexpr std::size_t max_hosts = 32;
constexpr std::size_t max_waiting = 64 << 20;  // bytes; beyond them packets are dropped
constexpr std::size_t ip_head = 20, udp_head = 8, tcp_head = 20;

std::uint32_t number(packet p, std::size_t at, std::size_t bytes) {
  std::uint32_t n = 0;
  for (const auto byte : p.subspan(at, bytes)) n = n << 8U | byte;
  return n;
}

void put(std::span<std::uint8_t> p, std::size_t at, std::size_t value) {
  p[at] = static_cast<std::uint8_t>(value >> 8U);
  p[at + 1] = static_cast<std::uint8_t>(value);
}

/// RFC 1071, of an even number of bytes.
std::uint16_t checksum(packet p) {
  std::uint32_t sum = 0;
  for (std::size_t at = 0; at < p.size(); at += 2) sum += number(p, at, 2);
  while (sum > 0xffff) sum = (sum & 0xffffU) + (sum >> 16U);
  return static_cast<std::uint16_t>(~sum);
}

/// "Fragmentation needed" (RFC 1191), from a router at .254 of the sender's net.
std::vector<std::uint8_t> too_big(packet p, std::size_t mtu) {
  constexpr std::size_t icmp_head = 8, quoted = ip_head + 8;
  std::vector<std::uint8_t> out{0x45, 0, 0, ip_head + icmp_head + quoted, 0, 0, 0, 0, 64, IPPROTO_ICMP, 0, 0};
  out.insert(out.end(), {p[12], p[13], p[14], 254, p[12], p[13], p[14], p[15], 3, 4, 0, 0, 0, 0, 0, 0});
  out.insert(out.end(), p.begin(), p.begin() + quoted);
  put(out, 10, checksum(packet(out).first(ip_head)));
  put(out, ip_head + 6, mtu);
  put(out, ip_head + 2, checksum(packet(out).subspan(ip_head)));
  return out;
}

int open_device(std::size_t host) {
  ifreq request{};
  request.ifr_flags = IFF_TUN | IFF_NO_PI;
  ("wire" + std::to_string(host)).copy(request.ifr_name, IFNAMSIZ - 1);
  const int fd = ::open("/dev/net/tun", O_RDWR | O_NONBLOCK);
  if (fd < 0 || ::ioctl(fd, TUNSETIFF, &request) != 0)
    throw std::system_error(errno, std::generic_category(), "/dev/net/tun");
  return fd;
}

struct rule {
  std::int64_t delay_us = 0;
  std::int64_t jitter_us = 0;  ///< up to so much more; no packet overtakes another
  double loss = 0;             ///< the share of packets
  bool cut = false;
  std::size_t mtu = 1'500;
  bool told = true;  ///< the sender of a larger packet hears of it
};

class wire {
 public:
  explicit wire(std::size_t hosts) : addresses_(hosts), links_(hosts, std::vector<link>(hosts)) {
    for (std::size_t host = 0; host < hosts; ++host) polled_.push_back({open_device(host), POLLIN, 0});
    polled_.push_back({STDIN_FILENO, POLLIN, 0});
  }

  void run() {
    for (bool open = true; open;) {
      wait();
      for (std::size_t host = 0; host < addresses_.size(); ++host)
        if (polled_[host].revents != 0) receive(host);
      deliver();
      if (polled_.back().revents != 0) open = take_orders();
    }
  }

 private:
  struct link {
    rule is;
    steady::time_point last_due;
    std::bitset<65'536> dialled;  ///< the ports from which a connection was opened in this direction
  };
  struct on_its_way {
    std::size_t to;
    std::vector<std::uint8_t> bytes;
  };

  void wait() {
    std::chrono::nanoseconds left = std::chrono::hours(1);
    if (!waiting_.empty()) left = std::max(waiting_.begin()->first - steady::now(), steady::duration::zero());
    const timespec most{left.count() / 1'000'000'000, left.count() % 1'000'000'000};
    if (::ppoll(polled_.data(), polled_.size(), &most, nullptr) < 0)
      throw std::system_error(errno, std::generic_category(), "ppoll");
  }

  void receive(std::size_t from) {
    std::array<std::uint8_t, 2'048> buffer{};
    const auto size = ::read(polled_[from].fd, buffer.data(), buffer.size());
    if (size < 0 && errno != EAGAIN) throw std::system_error(errno, std::generic_category(), "a device");
    const bool is_plain_ipv4 = size >= static_cast<ssize_t>(ip_head + udp_head) && buffer[0] == 0x45;
    if (is_plain_ipv4) ++counts_[route(from, packet(buffer).first(size))];
  }

  /// Says what became of it.
  const char* route(std::size_t from, packet p) {
    const std::size_t to = std::find(addresses_.begin(), addresses_.end(), number(p, 16, 4)) - addresses_.begin();
    if (to == addresses_.size()) return "to_nobody";
    auto& way = links_[from][to];
    if (p[9] == IPPROTO_UDP) keep_largest("largest_datagram", p.size() - ip_head - udp_head);
    if (way.is.cut) return "cut";
    if (p[9] == IPPROTO_TCP && !is_known(p, way, links_[to][from])) return "forgotten";
    if (p.size() > way.is.mtu) {
      if (way.is.told) hand_over(from, too_big(p, way.is.mtu));
      return p[9] == IPPROTO_UDP ? "datagrams_too_big" : "segments_too_big";
    }
    if (std::bernoulli_distribution(way.is.loss)(random_)) return "lost";
    if (waiting_bytes_ + p.size() > max_waiting) return "overflowed";
    const auto jitter_us = std::uniform_int_distribution<std::int64_t>(0, way.is.jitter_us)(random_);
    way.last_due = std::max(way.last_due, steady::now() + microseconds(way.is.delay_us + jitter_us));
    waiting_.emplace(way.last_due, on_its_way{to, {p.begin(), p.end()}});
    waiting_bytes_ += p.size();
    return "passed";
  }

  bool is_known(packet segment, link& way, const link& back) {
    constexpr unsigned syn = 0x02, ack = 0x10;
    if (segment.size() < ip_head + tcp_head) return false;
    const auto source = number(segment, ip_head, 2), destination = number(segment, ip_head + 2, 2);
    if ((segment[ip_head + 13] & (syn | ack)) == syn) {
      way.dialled.set(source);
      ++counts_["dialled"];
    }
    return way.dialled[source] || back.dialled[destination];
  }

  void deliver() {
    while (!waiting_.empty() && waiting_.begin()->first <= steady::now()) {
      const auto next = waiting_.extract(waiting_.begin());
      counts_["late_us"] += std::chrono::duration_cast<microseconds>(steady::now() - next.key()).count();
      waiting_bytes_ -= next.mapped().bytes.size();
      hand_over(next.mapped().to, next.mapped().bytes);
    }
  }

  void hand_over(std::size_t to, packet p) {
    if (::write(polled_[to].fd, p.data(), p.size()) < 0) ++counts_["not_taken"];
  }

  void keep_largest(const char* name, std::uint64_t value) { counts_[name] = std::max(counts_[name], value); }

  /// False at the end of the input.
  bool take_orders() {
    std::array<char, 4'096> buffer{};
    const auto size = ::read(STDIN_FILENO, buffer.data(), buffer.size());
    if (size <= 0) return false;
    orders_.append(buffer.data(), size);
    for (auto end = orders_.find('\n'); end != std::string::npos; end = orders_.find('\n')) {
      obey(orders_.substr(0, end));
      orders_.erase(0, end + 1);
      std::cout << "{\"waiting\":" << waiting_.size();
      for (const auto& [name, count] : counts_) std::cout << ",\"" << name << "\":" << count;
      std::cout << "}" << std::endl;
    }
    return true;
  }

  void obey(const std::string& line) {
    std::istringstream words(line);
    std::string order, text;
    std::size_t host = 0, to = 0;
    rule r;
    in_addr address{};
    words >> order;
    if (order == "address" && words >> host >> text && ::inet_pton(AF_INET, text.c_str(), &address) == 1) {
      addresses_.at(host) = ntohl(address.s_addr);
    } else if (order == "link" &&
               words >> host >> to >> r.delay_us >> r.jitter_us >> r.loss >> r.cut >> r.mtu >> r.told) {
      links_.at(host).at(to).is = r;
    } else if (order == "forget" && words >> host) {
      for (auto& out : links_.at(host)) out.dialled.reset();
      for (auto& of_other : links_) of_other[host].dialled.reset();
    } else if (order != "count") {
      throw std::invalid_argument("no order: " + line);
    }
  }

  std::vector<pollfd> polled_;  // the devices by host, then the input
  std::vector<std::uint32_t> addresses_;
  std::vector<std::vector<link>> links_;  // from, to
  std::multimap<steady::time_point, on_its_way> waiting_;
  std::size_t waiting_bytes_ = 0;
  std::map<std::string, std::uint64_t> counts_;
  std::string orders_;
  std::mt19937_64 random_{std::random_device()()};
};

}  // namespace

int main(int argc, char** argv) {
  try {
    const std::size_t hosts = argc == 2 ? std::stoul(argv[1]) : 0;
    if (hosts == 0 || hosts > max_hosts) throw std::invalid_argument("usage: chaos_wire HOSTS (1 to 32)");
    // Delays stay exact on a busy machine. Where that is not allowed, `late_us` tells by how much they did not.
    const sched_param first{1};
    ::sched_setscheduler(0, SCHED_FIFO, &first);
    wire(hosts).run();
    return 0;
  } catch (const std::exception& e) {
    std::cerr << "chaos_wire: " << e.what() << "\n";
    return 1;
  }
}
