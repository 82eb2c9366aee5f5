// The iterator and the functions that all immutable lists share.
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

/// Makes a range of a class that has `size` and `operator[]`, and is cheap to copy. Also name that class in standard.hpp.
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

} // namespace detail

} // namespace GOSSIP_HPP_NAMESPACE
} // namespace gossip
