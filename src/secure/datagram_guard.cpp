#include "secure/datagram_guard.hpp"

#include <algorithm>
#include <utility>

#include <openssl/evp.h>
#include <boost/endian/conversion.hpp>

#include "base/assert.hpp"
#include "secure/derive.hpp"

namespace coterie::secure {

namespace {
constexpr std::size_t number_size = 6;
constexpr std::size_t nonce_size = 12;

unsigned char* chars(std::byte* p) { return reinterpret_cast<unsigned char*>(p); }
const unsigned char* chars(const std::byte* p) { return reinterpret_cast<const unsigned char*>(p); }

void put_number(std::uint64_t n, std::byte* to) { boost::endian::store_big_u48(chars(to), n); }
std::uint64_t get_number(const std::byte* from) { return boost::endian::load_big_u48(chars(from)); }
std::array<std::byte, nonce_size> nonce_of(std::uint64_t number) {
  std::array<std::byte, nonce_size> n{};
  put_number(number, n.data() + nonce_size - number_size);
  return n;
}
}  // namespace

// ---- numbered_cipher -----------------------------------------------------------------------------------------------

struct numbered_cipher::context {
  EVP_CIPHER_CTX* evp = EVP_CIPHER_CTX_new();
  ~context() { EVP_CIPHER_CTX_free(evp); }
};
void numbered_cipher::deleter::operator()(context* c) const { delete c; }

numbered_cipher::numbered_cipher(byte_view key, bool seals) : context_(new context()) {
  static EVP_CIPHER* const aes = EVP_CIPHER_fetch(nullptr, "AES-256-GCM", nullptr);
  COTERIE_ASSERT(aes != nullptr && context_->evp != nullptr && key.size() == key_size);
  const int done = EVP_CipherInit_ex2(context_->evp, aes, chars(key.data()), nullptr, seals ? 1 : 0, nullptr);
  COTERIE_ASSERT(done == 1);
}

void numbered_cipher::seal(std::uint64_t number, byte_view header, byte_view plain, bytes& out) {
  const auto nonce = nonce_of(number);
  const auto start = out.size();
  out.resize(start + plain.size() + tag_size);
  auto* to = chars(out.data() + start);
  int n = 0;
  bool ok = EVP_EncryptInit_ex(context_->evp, nullptr, nullptr, nullptr, chars(nonce.data())) == 1;
  ok = ok && EVP_EncryptUpdate(context_->evp, nullptr, &n, chars(header.data()), static_cast<int>(header.size())) == 1;
  ok = ok && EVP_EncryptUpdate(context_->evp, to, &n, chars(plain.data()), static_cast<int>(plain.size())) == 1;
  ok = ok && EVP_EncryptFinal_ex(context_->evp, to + plain.size(), &n) == 1;
  ok = ok && EVP_CIPHER_CTX_ctrl(context_->evp, EVP_CTRL_AEAD_GET_TAG, tag_size, to + plain.size()) == 1;
  COTERIE_ASSERT(ok);
}

bool numbered_cipher::open(std::uint64_t number, byte_view header, byte_view sealed, std::byte* out) {
  if (sealed.size() < tag_size) return false;
  const auto nonce = nonce_of(number);
  const auto size = sealed.size() - tag_size;
  std::array<std::byte, tag_size> tag{};
  std::copy_n(sealed.data() + size, tag_size, tag.begin());
  int n = 0;
  bool ok = EVP_DecryptInit_ex(context_->evp, nullptr, nullptr, nullptr, chars(nonce.data())) == 1;
  ok = ok && EVP_DecryptUpdate(context_->evp, nullptr, &n, chars(header.data()), static_cast<int>(header.size())) == 1;
  ok = ok && EVP_DecryptUpdate(context_->evp, chars(out), &n, chars(sealed.data()), static_cast<int>(size)) == 1;
  ok = ok && EVP_CIPHER_CTX_ctrl(context_->evp, EVP_CTRL_AEAD_SET_TAG, tag_size, tag.data()) == 1;
  return ok && EVP_DecryptFinal_ex(context_->evp, chars(out) + size, &n) == 1;
}

// ---- datagram_guard: keys and salts --------------------------------------------------------------------------------

datagram_guard::datagram_guard(std::shared_ptr<const keyring> keys, bool plain_too, random_source random)
    : keys_(std::move(keys)), plain_too_(plain_too), random_(std::move(random)) {
  begin();
}

/// A new salt, and so a new key to send with: what was recorded for the old one is of no use any more, nor is what was
/// known of its senders.
void datagram_guard::begin() {
  random_(self_);
  cipher_.emplace(cipher_of(0, self_, true));
  senders_.clear();
}

void datagram_guard::use(std::shared_ptr<const keyring> keys) {
  keys_ = std::move(keys);
  cipher_.emplace(cipher_of(0, self_, true));
  // What was known of the senders is gone with a key, which may come back: then nothing recorded may be believed.
  if (std::erase_if(senders_, [&](const auto& s) { return !keys_->find(s.first.first); }) != 0) begin();
}

numbered_cipher datagram_guard::cipher_of(std::size_t key, const salt& from, bool seals) const {
  key_on_stack derived;
  derive(keys_->for_datagrams(key), from, "coterie sender", derived.bytes);
  return {derived.bytes, seals};
}

datagram_guard::greeting datagram_guard::half(const salt& s) {
  greeting g;
  std::copy_n(s.begin(), g.size(), g.begin());
  return g;
}

void datagram_guard::learn(const address& who, const salt& s) {
  if (peers_.size() >= max_peers && !peers_.contains(who)) peers_.clear();
  peers_[who] = half(s);
}

/// Whether this number comes for the first time. Of those that are too old to tell it says no.
bool datagram_guard::sender::first_time(std::uint64_t number) {
  if (number > newest) {
    const auto step = number - newest;
    seen = step < seen.size() ? seen << step : decltype(seen)();
    newest = number;
    seen.set(0);
    return true;
  }
  const auto age = newest - number;
  if (age >= seen.size() || seen.test(age)) return false;
  seen.set(age);
  return true;
}

// ---- out -----------------------------------------------------------------------------------------------------------

/// kind (1), key (3), the sender's salt (16), number (6), half of the receiver's salt (8).
std::uint64_t datagram_guard::write(kind what, const greeting& to, byte_view plain, bytes& out) {
  const auto number = ++number_;
  std::array<std::byte, header_size> h;
  auto* p = h.data();
  *p++ = static_cast<std::byte>(what);
  p = std::copy_n(keys_->id(0).bytes.begin(), sizeof(key_id), p);
  p = std::copy(self_.begin(), self_.end(), p);
  put_number(number, p);
  std::copy(to.begin(), to.end(), p + number_size);
  out.assign(h.begin(), h.end());
  cipher_->seal(number, h, plain, out);
  return number;
}

void datagram_guard::keep(std::uint64_t number, const address& to, byte_view plain) {
  auto& s = sent_[number % kept];
  s.number = number;
  s.to = to;
  s.plain.assign(plain.begin(), plain.end());
}

std::span<const byte_view> datagram_guard::seal(const address& to, byte_view plain) {
  const auto known = peers_.find(to);
  const auto salt_of_it = known == peers_.end() ? greeting{} : known->second;
  const bool also_plain = plain_too_ && known == peers_.end();
  constexpr std::array<std::byte, number_size> nothing{};  // as long as the answer
  keep(also_plain ? write(kind::greets, salt_of_it, nothing, out_) : write(kind::data, salt_of_it, plain, out_), to,
       plain);
  views_ = {out_, plain};
  return std::span(views_).first(also_plain ? 2 : 1);
}

// ---- in ------------------------------------------------------------------------------------------------------------

std::optional<datagram_guard::header> datagram_guard::parse(byte_view in) {
  if (in.size() < overhead) return std::nullopt;
  header h;
  h.what = static_cast<kind>(in[0]);
  if (h.what != kind::data && h.what != kind::greets && h.what != kind::told) return std::nullopt;
  const auto* p = in.data() + 1;
  std::copy_n(p, sizeof(key_id), h.key.bytes.begin());
  std::copy_n(p += sizeof(key_id), h.from.size(), h.from.begin());
  h.number = get_number(p += h.from.size());
  std::copy_n(p + number_size, h.to.size(), h.to.begin());
  return h;
}

datagram_guard::opened datagram_guard::open(const address& from, byte_view in) {
  const auto h = parse(in);
  if (!h) {
    if (!plain_too_) return {.what = verdict::plain};
    peers_.erase(from);  // it may have gone back to an earlier version, or to no key
    return {.what = verdict::accepted_plain, .data = in};
  }
  const auto key = keys_->find(h->key);
  if (!key) return {.what = verdict::unknown_key, .key = h->key};
  const auto known = senders_.find({h->key, h->from});
  std::optional<numbered_cipher> fresh;
  if (known == senders_.end()) fresh.emplace(cipher_of(*key, h->from, false));
  auto& cipher = fresh ? *fresh : known->second.cipher;
  plain_.resize(in.size() - overhead);
  if (!cipher.open(h->number, in.first(header_size), in.subspan(header_size), plain_.data()))
    return {.what = verdict::changed};
  if (h->to != half(self_)) {
    // Maybe recorded long ago. Who really sent it just now sends it again, for this salt; the answer is no longer than
    // the question, so that nobody has others flooded with it.
    std::array<std::byte, number_size> which;
    put_number(h->number, which.data());
    if (h->what == kind::told || in.size() < overhead + number_size) return {.what = verdict::stale};
    write(kind::told, half(h->from), which, out_);
    return {.what = verdict::stale, .answer_to = from, .answer = out_};
  }
  if (fresh && senders_.size() >= max_senders) {
    begin();  // all are asked for a word with the new salt, this one when it sends the next
    return {.what = verdict::stale};
  }
  auto& who = fresh ? senders_.try_emplace({h->key, h->from}, sender{std::move(*fresh)}).first->second : known->second;
  if (!who.first_time(h->number)) return {.what = verdict::replayed};
  return h->what == kind::told ? told(from, *h, plain_) : accept(from, *h, plain_);
}

datagram_guard::opened datagram_guard::accept(const address& from, const header& h, byte_view data) {
  learn(from, h.from);
  if (h.what == kind::greets) return {.what = verdict::greeting};
  return {.what = verdict::accepted, .data = data};
}

/// The receiver of something that this node sent has told its salt.
datagram_guard::opened datagram_guard::told(const address& from, const header& h, byte_view which) {
  if (which.size() != number_size) return {.what = verdict::changed};
  const auto number = get_number(which.data());
  auto& s = sent_[number % kept];
  if (number == 0 || s.number != number) return {.what = verdict::greeting};
  learn(s.to, h.from);
  if (from != s.to) learn(from, h.from);
  const auto again = std::exchange(s, {});
  keep(write(kind::data, half(h.from), again.plain, out_), again.to, again.plain);
  return {.what = verdict::greeting, .answer_to = again.to, .answer = out_};
}

}  // namespace coterie::secure
