// The base classes of the immutable lists. standard.hpp must name each class that derives from them.
// SPDX-License-Identifier: MIT OR Apache-2.0

#ifndef GOSSIP_HPP_NAMESPACE
#error "include <gossip/gossip.hpp> instead of its parts"
#endif

namespace gossip {
inline namespace GOSSIP_HPP_NAMESPACE {

namespace detail {

/// The result of an iterator's `->`, which holds the element for the length of the expression.
template <class Element> struct arrow {
    const Element *operator->() const noexcept { return &element; }

    Element element;
};

/// A random-access iterator. It returns elements by value, and has a copy of its list, which keeps the data alive.
template <class List, class Element> class iterator : ordered<iterator<List, Element>> {
public:
    // C++17 asks such an iterator for references. But with a weaker category, std::prev would be undefined.
    using iterator_category = std::random_access_iterator_tag;
    using value_type = Element;
    using reference = Element;
    using pointer = arrow<Element>;
    using difference_type = std::ptrdiff_t;

    iterator() noexcept = default;
    iterator(const List &over, std::size_t index) noexcept : list_(over), index_(static_cast<difference_type>(index)) {}

    Element operator*() const noexcept { return (*this)[0]; }
    pointer operator->() const noexcept { return {**this}; }
    Element operator[](difference_type steps) const noexcept { return list_[static_cast<std::size_t>(index_ + steps)]; }

    iterator &operator+=(difference_type steps) noexcept
    {
        index_ += steps;
        return *this;
    }
    iterator &operator-=(difference_type steps) noexcept { return *this += -steps; }
    iterator &operator++() noexcept { return *this += 1; }
    iterator &operator--() noexcept { return *this -= 1; }
    iterator operator++(int) noexcept { return std::exchange(*this, *this + 1); }
    iterator operator--(int) noexcept { return std::exchange(*this, *this - 1); }

    friend iterator operator+(iterator from, difference_type steps) noexcept { return std::move(from += steps); }
    friend iterator operator+(difference_type steps, iterator from) noexcept { return std::move(from += steps); }
    friend iterator operator-(iterator from, difference_type steps) noexcept { return std::move(from -= steps); }
    friend difference_type operator-(const iterator &left, const iterator &right) noexcept { return left.index_ - right.index_; }
    friend bool operator==(const iterator &left, const iterator &right) noexcept { return left.index_ == right.index_; }
    friend bool operator<(const iterator &left, const iterator &right) noexcept { return left.index_ < right.index_; }

private:
    List list_;
    difference_type index_ = 0;
};

/// Makes a range of a class that has `size` and `operator[]`, and is cheap to copy. It reads each element on demand.
template <class List, class Element> class list {
public:
    using value_type = Element;
    using size_type = std::size_t;
    using iterator = detail::iterator<List, Element>;
    using const_iterator = iterator;

    iterator begin() const noexcept { return {self(), 0}; }
    iterator end() const noexcept { return {self(), self().size()}; }
    bool empty() const noexcept { return self().size() == 0; }

    /// The first and the last element. Both are empty if the list is.
    Element front() const noexcept { return self()[0]; }
    Element back() const noexcept { return self()[self().size() - 1]; }

private:
    const List &self() const noexcept { return static_cast<const List &>(*this); }
};

/// A list of structs, which it stores. If its iterator returned them by value, `std::views::transform(&counter::name)`
/// would return a reference into a temporary.
template <class Element> class struct_list {
public:
    using value_type = Element;
    using size_type = std::size_t;
    using iterator = const Element *;
    using const_iterator = iterator;

    iterator begin() const noexcept { return elements_ ? elements_->data() : nullptr; }
    iterator end() const noexcept { return begin() + size(); }
    std::size_t size() const noexcept { return elements_ ? elements_->size() : 0; }
    bool empty() const noexcept { return size() == 0; }

    /// The element at `index`. Empty if `index` is out of range.
    Element operator[](std::size_t index) const noexcept { return index < size() ? begin()[index] : Element(); }
    Element front() const noexcept { return (*this)[0]; }
    Element back() const noexcept { return (*this)[size() - 1]; }

protected:
    /// Stores the results of `read(from, index, owner)`, up to the first that is empty.
    template <class Read, class T> void fill(Read read, const T *from, const std::shared_ptr<const void> &owner)
    {
        std::vector<Element> all;
        while (std::optional<Element> next = read(from, all.size(), owner))
            all.push_back(std::move(*next));
        elements_ = all.empty() ? nullptr : std::make_shared<const std::vector<Element>>(std::move(all));
    }

    void clear() noexcept { elements_.reset(); }

private:
    std::shared_ptr<const std::vector<Element>> elements_;
};

/// A struct_list that owns its C handle.
template <class T, void (*Free)(T *), class Element, auto Read>
class struct_list_handle : public shared_handle<T, Free>, public struct_list<Element> {
public:
    struct_list_handle() noexcept = default;
    explicit struct_list_handle(T *taken) : shared_handle<T, Free>(taken) { this->fill(Read, taken, this->owner()); }

    [[nodiscard]] T *release() noexcept
    {
        this->clear();
        return shared_handle<T, Free>::release();
    }

    void reset(T *taken = nullptr) { *this = struct_list_handle(taken); }
};

} // namespace detail

} // namespace GOSSIP_HPP_NAMESPACE
} // namespace gossip
